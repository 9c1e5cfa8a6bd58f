import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomElement, randomFraction, shuffled } from '../../lib/random.ts';
import { agreedContent } from '../checkers/convergence.ts';
import type { Command } from '../checkers/linearizability.ts';
import { contentOf, type SimKey, toSimKey } from '../checkers/stored-key.ts';
import { storedKeyspace } from '../checkers/stored-keyspace.ts';
import { Collection } from '../crdt-collections/field-history.ts';
import type { RandomRequest } from '../strong/random-requests.ts';
import type { SimProcess } from '../world/sim-process.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';

const BASE = 4;
/** The increments of one counter. Their sum is exact as the score of a sorted set. */
const DIGITS = 24;
/** The slots that take increments at a time. Some fill within a second, and others last through several faults. */
const OPEN_SLOTS = 6;
const FIELD = 'n';

/** Runs commands of three or four words. Each names its key by its position in `KEYS`. */
const RUN_EACH = `
for _, words in ipairs(cjson.decode(ARGV[1])) do redis.call(words[1], KEYS[words[2]], unpack(words, 3)) end
return 1`;

interface Increment {
  /** The request, for reports. */
  readonly origin: string;
  isAcknowledged: boolean;
  /** Whether every node that had it has lost its data. */
  mayBeLost: boolean;
}

interface Counter {
  readonly record: SimKey;
  readonly command: (amount: string) => Command;
  /** By digit. */
  readonly increments: Increment[];
}

/**
 * Sends increments to strings, hashes and sorted sets of one keyspace, alone, in `MULTI` and in scripts, and checks that
 * each acknowledged one counts exactly once, and any other at most once.
 *
 * The nth increment of a counter adds 4^n, so the value in base 4 shows how often each has counted: 1201 has missed the
 * second and repeated the third. Bounds on a sum would let a loss and a repetition cancel out.
 */
export class Increments {
  readonly #world: VirtualWorld;
  readonly #db: number;
  /** Newest first. */
  readonly #counters: Counter[] = [];
  /** The counters of each open slot. */
  readonly #open: (readonly Counter[])[] = [];
  /** The acknowledged increments that the last check found. */
  found = 0;

  constructor(world: VirtualWorld, db: number) {
    this.#world = world;
    this.#db = db;
  }

  get records(): readonly SimKey[] {
    return this.#counters.map(({ record }) => record);
  }

  /** @returns a request, and the function to call once it is acknowledged. */
  next(random: Random, client: string): readonly [RandomRequest, () => void] {
    const position = Math.floor(OPEN_SLOTS * randomFraction(random) ** 3);
    if (this.#open[position]?.every(({ increments }) => increments.length < DIGITS) !== true)
      this.#open[position] = this.#newSlot();
    const form = randomElement(random, ['command', 'MULTI', 'script'] as const)!;
    const counters = shuffled(random, this.#open[position]!).slice(
      0,
      form === 'command' ? 1 : 1 + randomBelow(random, 3),
    );
    const commands = counters.map(({ command, increments }) => command(String(BASE ** increments.length)));
    const origin = `${form} of ${client} at ${(this.#world.time.nowMs / 1000).toFixed(4)}`;
    const sent = counters.map(({ increments }) => {
      increments.push({ origin, isAcknowledged: false, mayBeLost: false });
      return increments.at(-1)!;
    });
    const acknowledge = (): void => {
      for (const increment of sent) increment.isAcknowledged = true;
    };
    if (form === 'MULTI') return [{ command: ['EXEC'], queued: commands }, acknowledge];
    return [{ command: form === 'script' ? asScript(commands) : commands[0]!, queued: [] }, acknowledge];
  }

  /**
   * Excuses the increments that a process held when it lost its data.
   *
   * @param survivors the processes whose increments are still safe.
   */
  lost(process: SimProcess, survivors: readonly SimProcess[]): void {
    for (const { record, increments } of this.#counters) {
      const owners = survivors.filter(({ node }) => storedKeyspace(node, this.#db)?.placement.ownsSlot(record.slot));
      const kept = owners.map(owner => countsAt(owner, record));
      for (const [digit, count] of countsAt(process, record).entries())
        if (count > 0 && !kept.some(counts => counts[digit])) increments[digit]!.mayBeLost = true;
    }
  }

  /** Call this once the replicas have converged. */
  check(): void {
    const { machines, report } = this.#world;
    this.found = 0;
    for (const { record, increments } of this.#counters) {
      const value = agreedContent(machines.running(), record, machines.fastestWallMs())?.value;
      const counts = countsIn(value);
      const fail = (what: string): void =>
        report({ kind: 'wrong-sum', what: `${record.name} in db ${this.#db} is ${value}: ${what}` });
      if (!/^\d+$/.test(String(value ?? 0)) || counts.slice(increments.length).some(count => count > 0))
        fail('no increments have this sum');
      for (const [digit, { origin, isAcknowledged, mayBeLost }] of increments.entries()) {
        const count = counts[digit] ?? 0;
        if (count > 1 || (count === 0 && isAcknowledged && !mayBeLost))
          fail(`the ${isAcknowledged ? '' : 'un'}acknowledged ${BASE ** digit} (${origin}) counts ${count} times`);
        if (isAcknowledged) this.found += count;
      }
    }
  }

  #newSlot(): readonly Counter[] {
    const [string, hash, zset] = ['string', 'hash', 'zset'].map(type =>
      toSimKey(this.#db, `{sums${this.#counters.length}}${type}`),
    ) as [SimKey, SimKey, SimKey];
    const counter = (record: SimKey, command: Counter['command']): Counter => ({ record, command, increments: [] });
    const counters = [
      counter(string, amount => ['INCRBY', string.name, amount]),
      counter(new Collection(hash, 'hash', false).field(FIELD).record, amount => ['HINCRBY', hash.name, FIELD, amount]),
      counter(new Collection(zset, 'zset', false).field(FIELD).record, amount => ['ZINCRBY', zset.name, amount, FIELD]),
    ];
    this.#counters.unshift(...counters);
    return counters;
  }
}

function asScript(commands: readonly Command[]): Command {
  const calls = commands.map(([name, , ...args], i) => [name, i + 1, ...args]);
  return ['EVAL', RUN_EACH, String(commands.length), ...commands.map(([, key]) => key!), JSON.stringify(calls)];
}

function countsAt(process: SimProcess, record: SimKey): readonly number[] {
  const keyspace = storedKeyspace(process.node, record.db);
  return countsIn(keyspace && contentOf(process, keyspace, record)?.value);
}

/** How often each increment has counted. */
function countsIn(value: Buffer | undefined): readonly number[] {
  return Array.from(Number(value ?? 0).toString(BASE), Number).reverse();
}
