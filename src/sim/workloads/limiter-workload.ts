import { randomBelow, randomChance, randomElement } from '../../lib/random.ts';
import type { SeededRandom } from '../../lib/seeded-random.ts';
import { NEVER } from '../../storage/records/record.ts';
import { agreedContent } from '../checkers/convergence.ts';
import { type SimKey, toSimKey } from '../checkers/stored-key.ts';
import { SIMULATED_KEYSPACES } from '../options.ts';
import { toArgs } from '../strong/client-replies.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { STEADY_PACE } from './client.ts';
import type { Behaviour, Checker, Findings, ReportedWorkload, Request } from './workload.ts';

/** Only the first increment sets a TTL, so a counter that loses it locks its user out for good. */
const LIMIT = "if redis.call('incr', KEYS[1]) == 1 then redis.call('pexpire', KEYS[1], ARGV[1]) end";

const LIMITERS = 6;
const MIN_WINDOW_MS = 200;
const MAX_WINDOW_MS = 8_000;
/** A balance begins with this TTL, which `PERSIST` removes after `PERSIST_AFTER_MS`. */
const TRIAL_MS = 1_500;
const PERSIST_AFTER_MS = 900;
const NEW_BALANCE_MS = 400;
/** Clients increment this many of the latest balances. */
const ACTIVE_BALANCES = 12;
/** The share of the keyspaces that are flushed now and then. Their balances have no lower bound. */
const FLUSHED_SHARE = 0.3;

interface Balance {
  readonly key: SimKey;
  readonly createdMs: number;
  state: 'new' | 'expiring' | 'persisting' | 'persistent';
  /** Whether a process has ended that may have been the only one with an acknowledged write. */
  mayBeLost: boolean;
  sent: number;
  acknowledged: number;
}

interface Keyspace {
  readonly db: number;
  readonly isFlushed: boolean;
  readonly limiters: readonly SimKey[];
  readonly balances: Balance[];
}

/**
 * Counters with TTLs in leaderless and mirror keyspaces. Once the replicas have converged:
 *
 * - A *limiter* is missing or has a TTL, whatever `DEL` or `FLUSHDB` its increments were concurrent with.
 * - A *balance* whose `PERSIST` was acknowledged has each acknowledged increment once, although some nodes have missed
 *   the `PERSIST` and seen the key expire.
 */
export class LimiterWorkload implements ReportedWorkload, Checker {
  readonly checker: Checker = this;
  readonly #world: VirtualWorld;
  readonly #keyspaces: readonly Keyspace[];
  readonly #acknowledged = new Map<number, number>();
  #checked = 0;
  #seen = 0;

  constructor(world: VirtualWorld) {
    this.#world = world;
    this.#keyspaces = world.keyspaces.map(db => ({
      db,
      isFlushed: randomChance(world.random, FLUSHED_SHARE),
      limiters: Array.from({ length: LIMITERS }, (_, i) => toSimKey(db, `limiter:${i}`)),
      balances: [],
    }));
  }

  get keys(): readonly SimKey[] {
    return this.#keyspaces.flatMap(({ limiters, balances }) => [...limiters, ...balances.map(({ key }) => key)]);
  }

  behaviourOf(index: number, random: SeededRandom): Behaviour {
    const keyspace = this.#keyspaces[index % this.#keyspaces.length]!;
    const next = (): readonly Request[] => [this.#ofBalance(keyspace, random) ?? this.#ofLimiter(keyspace, random)];
    return { db: keyspace.db, pace: STEADY_PACE, next };
  }

  #ofLimiter({ db, isFlushed, limiters }: Keyspace, random: SeededRandom): Request {
    const { name } = randomElement(random, limiters)!;
    if (isFlushed && randomChance(random, 0.01)) return { ...this.#request(db, ['FLUSHDB']), isUnbounded: true };
    if (randomChance(random, 0.2)) return this.#request(db, ['DEL', name]);
    const windowMs = MIN_WINDOW_MS + randomBelow(random, MAX_WINDOW_MS - MIN_WINDOW_MS);
    return this.#request(db, ['EVAL', LIMIT, '1', name, String(windowMs)]);
  }

  #ofBalance({ db, balances }: Keyspace, random: SeededRandom): Request | undefined {
    const { nowMs } = this.#world.time;
    if (nowMs >= (balances.at(-1)?.createdMs ?? 0) + NEW_BALANCE_MS) {
      const key = toSimKey(db, `balance:${balances.length}`);
      const created: Balance = { key, createdMs: nowMs, state: 'new', mayBeLost: false, sent: 1, acknowledged: 1 };
      balances.push(created);
      const command = randomChance(random, 0.5) ? ['EVAL', LIMIT, '1', key.name] : ['SET', key.name, '1', 'PX'];
      return this.#request(db, [...command, String(TRIAL_MS)], () => {
        created.state = 'expiring';
      });
    }
    const active = balances.slice(-ACTIVE_BALANCES).filter(({ state }) => state !== 'new');
    const due = active.find(({ state, createdMs }) => state === 'expiring' && nowMs >= createdMs + PERSIST_AFTER_MS);
    if (due !== undefined) {
      due.state = 'persisting';
      return this.#request(db, ['PERSIST', due.key.name], reply => {
        if (reply === 1) due.state = 'persistent';
      });
    }
    const balance = randomChance(random, 0.5) ? randomElement(random, active) : undefined;
    if (balance === undefined) return undefined;
    balance.sent++;
    return this.#request(db, ['INCR', balance.key.name], () => balance.acknowledged++);
  }

  #request(db: number, command: readonly string[], acknowledge?: (reply: unknown) => void): Request {
    return {
      commands: [toArgs(command)],
      ended: (outcome, reply) => {
        if (outcome !== 'ok') return;
        acknowledge?.(reply);
        this.#acknowledged.set(db, (this.#acknowledged.get(db) ?? 0) + 1);
      },
      describe: () => command.join(' '),
    };
  }

  processEnded(): void {
    for (const { db, balances } of this.#keyspaces) {
      const { policy, sloppy } = SIMULATED_KEYSPACES.find(each => each.db === db)!;
      if (policy === 'quorum' && !sloppy && this.#world.regions === undefined) continue;
      for (const balance of balances) balance.mayBeLost = true;
    }
  }

  checkConverged(): void {
    const { machines, report } = this.#world;
    const contentOf = (key: SimKey) => agreedContent(machines.running(), key, machines.fastestWallMs());
    for (const { db, isFlushed, limiters, balances } of this.#keyspaces) {
      for (const { name } of limiters.filter(key => contentOf(key)?.expiryAtMs === NEVER))
        report({ kind: 'lost-ttl', what: `${name} in db ${db} never expires`, key: { db, name } });
      for (const { key, state, mayBeLost, sent, acknowledged } of balances) {
        const value = Number(contentOf(key)?.value ?? 0);
        const least = state === 'persistent' && !mayBeLost && !isFlushed ? acknowledged : 0;
        if (value > 0) this.#seen++;
        if (least > 0) this.#checked++;
        if (value >= least && value <= sent) continue;
        const what = `${key.name} in db ${db} is ${value}: ${acknowledged} increments were acknowledged, ${sent} were sent`;
        report({ kind: 'wrong-sum', what, key: { db, name: key.name } });
      }
    }
  }

  findings(): Findings {
    return {
      acknowledged: this.#acknowledged,
      answersChecked: 0,
      writesFoundAgain: this.#checked,
      writesSeenInStores: this.#seen,
      collected: 0,
    };
  }
}
