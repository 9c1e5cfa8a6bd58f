import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomChance, randomElement, randomLogUniform, shuffled } from '../../lib/random.ts';
import type { Request } from '../workloads/workload.ts';
import { slotsOf } from './shards/tagged-keys.ts';

export type Args = readonly string[];

/** The queues of two pools of workers. Half of all names share a hash tag, and so a slot. */
const POOLS: readonly Args[] = [
  ['{app}:high', '{app}:low'],
  ['mail', 'reports'],
];
export const QUEUES: Args = POOLS.flat();
export const STREAM = '{app}:events';
/** Large strings that are changed in place. */
export const COUNTERS: Args = ['{app}:counters', 'counters'];
/** Each is set once, with an expiry long after the end of the run. */
export const EXPIRING: Args = ['{app}:token', 'token'];

const MAX_PAYLOAD_BYTES = 1 << 20;
const MAX_COUNTERS_BYTES = 256 << 10;
const MAX_ELEMENTS = 20_000;
const MAX_KEYS = 20_000;

/** A payload is derived from its label, so a reader can verify it without a record of the write. */
function payload(label: string, bytes: number): string {
  const unit = `${label}/${bytes};`;
  return unit.padEnd(bytes, unit);
}

/** @returns the label, or undefined if the payload is corrupt. */
export function labelOf(found: string): string | undefined {
  const [, label, bytes] = /^([^/]+)\/(\d+);/.exec(found) ?? [];
  return label !== undefined && found === payload(label, Number(bytes)) ? label : undefined;
}

/** Generates the commands of an application with queues and bulk data. All sizes are log-uniform. */
export class QueueRequests {
  readonly #random: Random;
  readonly #prefix: string;
  readonly #hasShards: boolean;
  #labels = 0;

  /** @param prefix a label prefix that is unique to the client. */
  constructor(random: Random, prefix: string, hasShards: boolean) {
    this.#hasShards = hasShards;
    this.#random = random;
    this.#prefix = prefix;
  }

  /** The queues of a worker, in the order of their priority. Most workers of a pool agree on these. */
  queuesOf(worker: number): Args {
    return randomChance(this.#random, 0.9) ? this.#usableTogether(POOLS[worker % POOLS.length]!) : this.#someQueues();
  }

  #someQueues(): Args {
    return this.#usableTogether(shuffled(this.#random, QUEUES).slice(0, 1 + randomBelow(this.#random, 3)));
  }

  /** With shards, only the keys of one slot. */
  #usableTogether(keys: Args): Args {
    if (!this.#hasShards) return keys;
    const chosen = randomElement(this.#random, keys)!;
    return keys.filter(key => slotsOf([key, chosen]).length === 1);
  }

  /** A transaction that adds a job to each of some queues. */
  jobs(): readonly Args[] {
    return [['MULTI'], ...this.#someQueues().map(queue => ['LPUSH', queue, this.#payload()]), ['EXEC']];
  }

  bulkWrite(): Args {
    const random = this.#random;
    const tag = randomChance(random, 0.5) ? '{app}:' : '';
    const names = (max: number): Args => {
      const first = randomBelow(random, 4 * max);
      return Array.from({ length: randomLogUniform(random, max) }, (_, i) => `${tag}${first + i}`);
    };
    const offset = (): string => `#${randomLogUniform(random, MAX_COUNTERS_BYTES / 4)}`;
    return randomElement<() => Args>(random, [
      () => ['XADD', STREAM, 'IDMPAUTO', this.#prefix, 'MAXLEN', '8', '*', 'payload', this.#payload()],
      () => ['BITFIELD', randomElement(random, COUNTERS)!, 'INCRBY', 'u32', offset(), '1'],
      () => ['MSET', ...names(MAX_KEYS).flatMap(name => [name, 'v'])],
      () => ['DEL', ...names(MAX_KEYS)],
      () => ['SADD', `${tag}set`, ...names(MAX_ELEMENTS)],
      () => ['SUNIONSTORE', ...(this.#hasShards ? ['{app}:union'] : [`${tag}union`, 'set']), '{app}:set'],
    ])!();
  }

  #payload(): string {
    return payload(`${this.#prefix}${++this.#labels}`, randomLogUniform(this.#random, MAX_PAYLOAD_BYTES));
  }
}

/** @param onReply receives a non-error reply. @param ended is always called, with undefined if the reply was lost. */
export function request(
  commands: readonly Args[],
  onReply?: (reply: unknown) => void,
  ended?: (reply: unknown) => void,
): Request {
  return {
    commands: commands.map(args => args.map(arg => Buffer.from(arg))),
    ended: (outcome, reply) => {
      ended?.(reply);
      if (outcome === 'ok') onReply?.(reply);
    },
    describe: () => commands.map(args => args.slice(0, 2).join(' ')).join(', '),
  };
}
