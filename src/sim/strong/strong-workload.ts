import { randomChance, randomFraction } from '../../lib/random.ts';
import type { SeededRandom } from '../../lib/seeded-random.ts';
import { databasesIn } from '../../protocol/redis/databases.ts';
import type { ClientOperation, Command } from '../checkers/linearizability.ts';
import { isBlocking, outcomeOf } from '../checkers/linearizability-history.ts';
import { SimClient } from '../workloads/client.ts';
import type { Behaviour, Checker, Connection, Pace, Request, Workload } from '../workloads/workload.ts';
import { nameOf } from '../world/sim-process.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { toArgs, toReply } from './client-replies.ts';
import { RaftTarget } from './raft-group.ts';
import { type RandomRequest, RandomRequests } from './random-requests.ts';
import { qualifiedKeys, SeveralDatabases, toQualifiedReply, withSelect } from './several-databases.ts';
import { MovingKeys } from './shards/moving-keys.ts';
import { ShardedTarget } from './shards/sharded-target.ts';
import { inRandomSlots, slotsOf } from './shards/tagged-keys.ts';

export interface StrongWorkloadOptions {
  readonly clients: number;
  /** How many of the clients only read; by default none. */
  readonly readers?: number | undefined;
  /** The number of keys in use at a time. They are replaced every 12 s, so that the history splits into small parts. */
  readonly keys: number;
  /** The share of `WATCH` among the requests; a transaction follows each. */
  readonly watches: number;
  /** Whether clients use only strings, which increases contention. */
  readonly onlyStrings: boolean;
  /** Whether JSON and Bloom filters replace the collections. */
  readonly modules?: boolean;
  /** Whether clients also send `FLUSHDB` and `DBSIZE`. Only for runs of up to 12 s. */
  readonly flushes: boolean;
  /**
   * How many databases the keyspace has, up to 7. With several, clients also send `MOVE`, `SWAPDB` and `FLUSHALL`, and
   * do not block. Only for runs of up to 12 s.
   */
  readonly databases: number;
  /** The keyspace: 3 is in memory, 9 on disk. */
  readonly db: 3 | 9;
  /**
   * If set, an operator keeps resharding the keyspace between 1 and this many shards. Clients then use `keys` keys in each
   * of three slots and those of `MovingKeys`, and send no `DBSIZE`. Only for one database.
   */
  readonly shards?: number | undefined;
}

/** How long clients use the same keys. The linearizability search needs few keys, and few operations on each. */
export const KEYS_MS = 12_000;

/**
 * Most pauses are short, so that operations overlap. A node replies within 4 s, if only with an error; some clients
 * time out sooner.
 */
export const EAGER_PACE: Pace = {
  waitsForReplies: true,
  pauseMs: random => 1 + 100 * randomFraction(random) ** 3,
  timeoutMs: random => 500 + 3_500 * randomFraction(random),
};

/** Timeout for every node to serve clients after the last fault. */
const READ_BOUND_MS = 60_000;
/** Commands that can unblock a client. */
const UNBLOCKING: readonly string[] = ['LPUSH', 'RPUSH', 'ZADD'];
/** The fraction of blocked clients that disconnect at such a command, within `DISCONNECT_MS`. */
const DISCONNECTING = 0.3;
const DISCONNECT_MS = 5;
/** Every third client also sends blocking commands and sets short TTLs. */
const TIMED_EVERY = 3;
/** The keys in each slot of `MovingKeys`: usually a string and a list. */
const MOVING_KEYS = 2;

type Recorded = { -readonly [Field in keyof ClientOperation]: ClientOperation[Field] };

/** All types, transactions and scripts in a strong keyspace. Records the history for the linearizability check. */
export class StrongWorkload implements Workload {
  /** Replicas compare their digests themselves. */
  readonly keys = [];
  readonly target: RaftTarget;
  readonly checker: Checker;
  /** Every operation is added when it is sent, and completed when its reply arrives. */
  readonly history: ClientOperation[] = [];
  readonly #world: VirtualWorld;
  readonly #options: StrongWorkloadOptions;
  /** Undefined if the keyspace has one database. */
  readonly #dbs: readonly number[] | undefined;
  /** Blocking commands in flight. */
  readonly #blocked = new Map<ClientOperation, Connection>();
  /** The keys that the clients have used, the latest last. */
  readonly #keys: (readonly string[])[] = [];
  /** With shards: the keys of every other client. */
  #moving: MovingKeys | undefined;
  #keysUntilMs = 0;
  #periods = 0;
  /** The number of clients so far, readers included. */
  #clients: number;

  constructor(world: VirtualWorld, options: StrongWorkloadOptions) {
    this.#world = world;
    this.#options = options;
    this.#clients = options.clients;
    const { db, databases } = options;
    this.#dbs = databases > 1 ? databasesIn({ db, lastDb: db + databases - 1 }) : undefined;
    this.target = options.shards === undefined ? new RaftTarget(world) : new ShardedTarget(world);
    this.checker = { checkConverged: () => this.#readEverywhere() };
  }

  get slots(): readonly number[] {
    return slotsOf(this.#keys.at(-1) ?? []);
  }

  behaviourOf(index: number, random: SeededRandom): Behaviour {
    const { db, watches, onlyStrings, flushes, clients, readers = 0, shards, modules = false } = this.#options;
    const isTimed = index % TIMED_EVERY === 0 && !onlyStrings && this.#dbs === undefined;
    const options = {
      prefix: `c${index}.`,
      isTimed,
      onlyStrings,
      modules,
      flushes,
      onlyReads: index >= clients - readers,
    };
    const keysNow = (): readonly string[] => {
      const keys = this.#keysNow();
      return index % 2 === 1 && this.#moving ? this.#moving.current() : keys;
    };
    const requests = new RandomRequests(random, keysNow, watches, {
      ...options,
      hasShards: shards !== undefined,
    });
    const databases = this.#dbs && new SeveralDatabases(random, this.#dbs, this.#keysNow());
    const next = (connection: Connection) =>
      requests.next().map(each => this.#begin(connection, databases?.spread(each) ?? each));
    return { db, pace: EAGER_PACE, next };
  }

  /** `FLUSHDB`, `DBSIZE` and `SWAPDB` depend on every key ever used, so with them the keys never change. */
  #keysNow(): readonly string[] {
    const { nowMs } = this.#world.time;
    const { keys, flushes, shards } = this.#options;
    if (nowMs >= this.#keysUntilMs) {
      this.#keysUntilMs = flushes || this.#dbs ? Number.POSITIVE_INFINITY : nowMs + KEYS_MS;
      const first = keys * this.#periods++;
      const names = Array.from({ length: keys }, (_, i) => `k${first + i}`);
      if (shards !== undefined) {
        this.#moving = new MovingKeys(this.#world, names.slice(0, MOVING_KEYS));
        this.#keys.push(this.#moving.all);
      }
      this.#keys.push(shards === undefined ? names : inRandomSlots(this.#world.random, names));
    }
    return this.#keys.at(-1)!;
  }

  #begin(connection: Connection, request: RandomRequest, ended?: (operation: ClientOperation) => void): Request {
    const { time } = this.#world;
    const { queued } = request;
    const command =
      this.#moving && request.command[0] === 'FLUSHDB' ? ['FLUSHDB', ...this.#keys.flat()] : request.command;
    const operation: Recorded = {
      connection: `${connection.name}@${connection.node}`,
      command,
      queued,
      sentMs: time.nowMs,
      repliedMs: undefined,
      reply: undefined,
    };
    this.history.push(operation);
    if (UNBLOCKING.includes(command[0]!)) this.#disconnectBlockedOn(command[1]!);
    if (isBlocking(command)) this.#blocked.set(operation, connection);
    const isExec = command[0] === 'EXEC';
    const toSend = (each: Command): readonly Command[] => (this.#dbs ? withSelect(each) : [each]);
    return {
      commands: (isExec ? [['MULTI'], ...queued.flatMap(toSend), command] : toSend(command)).map(toArgs),
      ended: (outcome, reply) => {
        this.#blocked.delete(operation);
        if (outcome === 'lost') return;
        operation.reply = (this.#dbs ? toQualifiedReply : toReply)(reply, request);
        operation.repliedMs = time.nowMs;
        ended?.(operation);
      },
      describe: () => command.join(' '),
    };
  }

  /**
   * The key is about to get elements. Disconnects some clients blocked on it, possibly while the server pops for them.
   */
  #disconnectBlockedOn(key: string): void {
    const { time, random } = this.#world;
    for (const [operation, connection] of this.#blocked) {
      if (!operation.command.includes(key) || !randomChance(random, DISCONNECTING)) continue;
      time.in(DISCONNECT_MS * randomFraction(random), () => {
        if (this.#blocked.has(operation)) connection.close();
      });
    }
  }

  /** Reads all keys through every node, retrying until each has replied. */
  #readEverywhere(): void {
    const world = this.#world;
    const members = world.machines.intendedMembers();
    const unread = members.map(() =>
      this.#keys.map(keys => new Set(this.#dbs ? qualifiedKeys(this.#dbs, keys) : keys)),
    );
    const readers = unread.map((keys, i) => new SimClient(this.#clients++, world, this.#reader(members[i]!, keys)));
    const missing = () => unread.flatMap((keys, i) => (keys.length > 0 ? nameOf(members[i]!) : []));
    for (const reader of readers) reader.start();
    world.passUntil(() => missing().length === 0, READ_BOUND_MS);
    for (const reader of readers) reader.stop();
    if (missing().length === 0) return;
    const what = `${READ_BOUND_MS} ms after the last fault no read succeeds through ${missing().join(', ')}`;
    world.report({ kind: 'unavailable', what });
  }

  /** @param unread the keys of each period. A pipeline across periods would force the checker to merge their parts. */
  #reader(machine: number, unread: Set<string>[]): Behaviour {
    const read = (connection: Connection, key: string): Request =>
      this.#begin(connection, { command: ['EXEC'], queued: wholeReads(key, this.#options.modules) }, operation => {
        if (outcomeOf(operation) === 'completed') unread[0]!.delete(key);
        if (unread[0]!.size === 0) unread.shift();
      });
    const next = (connection: Connection) => Array.from(unread[0] ?? [], key => read(connection, key));
    return { db: this.#options.db, pace: EAGER_PACE, machine, next };
  }
}

/** Commands that together read the key whatever its type. Most of them fail with `WRONGTYPE`. */
function wholeReads(key: string, modules = false): readonly Command[] {
  if (modules) return ['GET', 'JSON.GET', 'BF.CARD'].map(name => [name, key]);
  const ranges = ['LRANGE', 'ZRANGE'].map(name => [name, key, '0', '-1']);
  return [['GET', key], ['HGETALL', key], ['SMEMBERS', key], ranges[0]!, [...ranges[1]!, 'WITHSCORES']];
}
