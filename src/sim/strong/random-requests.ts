import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomChance } from '../../lib/random.ts';
import type { Command } from '../checkers/linearizability.ts';
import { type CommandOptions, RandomCommands } from './random-commands.ts';
import { tagOf } from './shards/tagged-keys.ts';

/** One operation: a command, or `EXEC` with the commands since `MULTI`. */
export interface RandomRequest {
  readonly command: Command;
  readonly queued: readonly Command[];
}

const PIPELINED = 0.15;
const LONGEST_PIPELINE = 4;
const TRANSACTIONS = 0.08;
const ACROSS_SLOTS = 0.15;
/** The chance that a request has its slot picked again. Otherwise pipelines would rarely test their order. */
const ANOTHER_SLOT = 0.3;

/** Generates a client's requests: single commands, pipelines, and transactions with or without `WATCH`. */
export class RandomRequests {
  readonly #random: Random;
  readonly #commands: RandomCommands;
  readonly #keysNow: () => readonly string[];
  readonly #watches: number;
  readonly #hasShards: boolean;
  /** With shards: the position of a key that is in the slot of the next request. */
  #anchor = 0;
  #isWatching = false;

  /**
   * @param keysNow returns the current keys. No transaction or pipeline mixes them with earlier ones.
   * @param watches the fraction of `WATCH` requests.
   */
  constructor(random: Random, keysNow: () => readonly string[], watches: number, options: CommandOptions) {
    this.#random = random;
    this.#keysNow = keysNow;
    this.#watches = watches;
    this.#hasShards = options.hasShards ?? false;
    this.#commands = new RandomCommands(random, [], options);
  }

  next(): readonly RandomRequest[] {
    if (!this.#isWatching) this.#commands.keys = this.#keysNow();
    if (!randomChance(this.#random, PIPELINED)) return [this.#one()];
    return Array.from({ length: 2 + randomBelow(this.#random, LONGEST_PIPELINE - 1) }, () => this.#one());
  }

  #one(): RandomRequest {
    if (!this.#hasShards || this.#isWatching) return this.#atomic();
    const keys = this.#keysNow();
    if (randomChance(this.#random, ACROSS_SLOTS)) {
      this.#commands.keys = keys;
      return { command: this.#commands.acrossSlots(), queued: [] };
    }
    if (randomChance(this.#random, ANOTHER_SLOT)) this.#anchor = randomBelow(this.#random, keys.length);
    const tag = tagOf(keys[this.#anchor]!);
    this.#commands.keys = keys.filter(key => key.endsWith(tag));
    return this.#atomic();
  }

  #atomic(): RandomRequest {
    if (this.#isWatching || randomChance(this.#random, TRANSACTIONS)) {
      this.#isWatching = false;
      return { command: ['EXEC'], queued: this.#commands.nextTransaction() };
    }
    this.#isWatching = randomChance(this.#random, this.#watches);
    return { command: this.#isWatching ? ['WATCH', this.#commands.key()] : this.#commands.next(), queued: [] };
  }
}
