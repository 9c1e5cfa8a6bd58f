import { Actors } from '../../src/cluster/clocks/actors.ts';
import { ClockGuard } from '../../src/cluster/clocks/clock-guard.ts';
import { HybridClock, STAMP_EPOCH_MS } from '../../src/cluster/clocks/hybrid-clock.ts';
import { RingCache } from '../../src/cluster/ring/ring-cache.ts';
import type { ClusterMember } from '../../src/cluster/topology/cluster.ts';
import { allMembers, bootstrapTopology, type Topology } from '../../src/cluster/topology/topology.ts';
import { ANY_LENGTH } from '../../src/commands/core/key-operation.ts';
import { RETHROW } from '../../src/commands/dispatch/command-failures.ts';
import { ReplicationCounters } from '../../src/dynamo/keyspace/counters.ts';
import type { Keyspace } from '../../src/dynamo/keyspace/keyspace.ts';
import { LeaderlessEngine } from '../../src/dynamo/leaderless-engine.ts';
import { Durability, type FlushPort } from '../../src/engine-host/durability.ts';
import type { ClusterHost, TransactionHost } from '../../src/engine-host/engine-host.ts';
import { KeyspaceEvents } from '../../src/engine-host/keyspace-events.ts';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { LUA_MODULE } from '../../src/io/package/lua-module.ts';
import { assert } from '../../src/lib/assert.ts';
import type { Log, LogFields } from '../../src/lib/ports/log.ts';
import { UNLIMITED_SPACE } from '../../src/lib/ports/space-account.ts';
import type { ReplicaCount } from '../../src/lib/replica-count.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { WorkingMemory } from '../../src/lib/working-memory.ts';
import { Cluster, type ClusterPorts } from '../../src/node/cluster/cluster.ts';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import { NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { ScriptCache } from '../../src/scripting/scripts/script-cache.ts';
import { bytesOf } from '../../src/storage/operations/detached-value.ts';
import type { Mutation } from '../../src/storage/operations/mutation.ts';
import type { Outcome } from '../../src/storage/operations/outcome.ts';
import { NO_RECORD, type RecordStore } from '../../src/storage/record-store.ts';
import { NEVER, type StoredRecord } from '../../src/storage/records/record.ts';
import { type Delivery, ManualNetwork, type Message } from '../support/manual-network.ts';
import { nodeOptions } from '../support/node-options.ts';

const RINGS = new RingCache();

/** R=1 and W=1 of three replicas. */
export const EVENTUAL: KeyspacePolicy = {
  db: 0,
  name: 'eventual',
  policy: 'eventual',
  replicas: 3,
  read: 'one',
  write: 'one',
  session: true,
  sloppy: false,
  readRepair: 'async',
  durability: 'none',
  maxMemoryBytes: 0,
};

/** R=2 and W=2 of three replicas. */
export const QUORUM: KeyspacePolicy = {
  ...EVENTUAL,
  db: 1,
  name: 'quorum',
  policy: 'quorum',
  read: 'quorum',
  write: 'quorum',
};

/** R=2 and W=2 of three replicas, with fallback replicas. */
export const SLOPPY: KeyspacePolicy = { ...QUORUM, db: 4, name: 'sloppy', sloppy: true };

export const MIRROR: KeyspacePolicy = { ...EVENTUAL, db: 2, name: 'mirror', policy: 'mirror', replicas: 'all' };

export const LIMITS = { requestTimeoutMs: 500, sessionTimeoutMs: 1000, resendAfterMs: 100, maxPendingOperations: 1000 };
export const ANTI_ENTROPY = {
  intervalMs: 10_000,
  timeoutMs: 2000,
  bytesPerSecond: 64 << 20,
  transferBytesPerSecond: 64 << 20,
};
export const HINTS = { maxBytes: 1 << 20, maxAgeMs: 60_000, replayRate: 1000 };
export const COLLECTOR = { intervalMs: 10_000 };
const TICK_MS = 20;

/** A message between two nodes. */
export interface Envelope extends Message {
  readonly type: keyof typeof MessageType;
  readonly bytes: Buffer;
}

type Predicate = (message: Envelope) => boolean;

/** A copy of an operation's outcome. The original is valid only during the call. */
export type CopiedOutcome =
  | { readonly status: 'read'; readonly value: string | undefined; readonly expiryAtMs?: number }
  | {
      readonly status: 'written';
      readonly applied: boolean;
      readonly before: string | undefined;
    }
  | { readonly status: 'unavailable'; readonly reason: string }
  | { readonly status: 'refused'; readonly error: string };

/** The disk of keyspaces other than `durability: none`. Nothing is durable until a test calls `follow`. */
export class TestDisk implements FlushPort {
  space = UNLIMITED_SPACE;
  hasBacklog = false;
  refusal: string | undefined;
  hasBufferSpace = true;
  readonly isClean = false;
  #waiting: ((isDurable: boolean) => void)[] = [];

  flush(done: (isDurable: boolean) => void): void {
    this.#waiting.push(done);
  }

  /** Completes all flushes that are waited for, with success or failure. */
  follow(isDurable = true): void {
    for (const done of this.#waiting.splice(0)) done(isDurable);
  }
}

/** A member, with the internals that tests inspect. */
export interface TestNode {
  readonly name: string;
  cluster: Cluster;
  /** The engine that runs all its keyspaces. */
  readonly engine: LeaderlessEngine;
  counters: ReplicationCounters;
  /** The difference of the node's wall clock from the network's. */
  wallOffsetMs: number;
  isUp: boolean;
  readonly disk: TestDisk;
}

export interface NetworkOptions {
  readonly nodes: number;
  readonly keyspaces?: readonly KeyspacePolicy[];
  readonly limits?: Partial<NodeOptions['replication']>;
  readonly antiEntropy?: Partial<NodeOptions['antiEntropy']>;
  readonly hints?: Partial<NodeOptions['hints']>;
}

/**
 * The leaderless engines of several nodes on one virtual clock, without gossip, bootstrap or clients: the test decides who
 * is alive and which epoch each has. `settle` delivers messages, `advance` lets time pass.
 */
export class TestNetwork extends ManualNetwork<Envelope> {
  readonly nodes = new Map<string, TestNode>();
  nowMs = 0;
  /** Every message that was sent, in order, for counting. */
  readonly sent: Envelope[] = [];
  /** Everything that the nodes have logged. */
  readonly logged: { readonly node: string; readonly event: string; readonly fields: LogFields | undefined }[] = [];
  /** The messages of other epochs that nodes have reported. */
  readonly epochsSeen: { readonly node: string; readonly from: string; readonly epoch: number }[] = [];
  readonly #options: NetworkOptions;
  #starts = 0;
  /** Callbacks deferred to the end of the `inOneTurn` iteration. Outside of it, every call is its own iteration. */
  #turn: (() => void)[] | undefined;

  constructor(options: NetworkOptions) {
    super();
    this.#options = options;
    for (let i = 1; i <= options.nodes; i++) this.#add(`n${i}`);
    for (const a of this.nodes.keys()) for (const b of this.nodes.keys()) if (a !== b) this.#link(a, b);
    // Lets the anti-entropy rounds pass that begin when the links come up.
    this.advance(TICK_MS);
    this.sent.length = 0;
  }

  node(name: string): TestNode {
    const node = this.nodes.get(name);
    assert(node !== undefined, `There is no ${name}`);
    return node;
  }

  keyspace(name: string, db = 1): Keyspace {
    return this.node(name).engine.keyspaces.get(db)!;
  }

  /** The names of the key's owners, in the order of its preference list. */
  replicasOf(key: string, db = 1): string[] {
    return this.keyspace('n1', db)
      .placement.replicasOf(slotOf(Buffer.from(key)))
      .map(peer => peer.name);
  }

  /** The names of the nodes that do not own the key. */
  othersThan(key: string, db = 1): string[] {
    const replicas = this.replicasOf(key, db);
    return [...this.nodes.keys()].filter(name => !replicas.includes(name));
  }

  /** Lets time pass in ticks, and delivers messages meanwhile. */
  advance(ms: number, delivery: Delivery = {}): void {
    this.settle(delivery);
    for (let passed = 0; passed < ms; passed += TICK_MS) {
      this.nowMs += TICK_MS;
      for (const node of this.nodes.values()) {
        if (node.isUp) node.cluster.tick();
        this.settle(delivery);
      }
    }
  }

  /** Runs `act` within one event-loop iteration of every node. */
  inOneTurn<T>(act: () => T): T {
    const turn: (() => void)[] = [];
    this.#turn = turn;
    const result = act();
    this.#turn = undefined;
    for (const action of turn) action();
    return result;
  }

  /** Breaks the links between two nodes in both directions. Messages in flight are lost. */
  cut(a: string, b: string): void {
    this.#unlink(a, b);
    this.#unlink(b, a);
  }

  /** Breaks the link from one node to another, but not the one back. */
  cutOneWay(from: string, to: string): void {
    this.#unlink(from, to);
  }

  heal(a: string, b: string): void {
    this.#link(a, b);
    this.#link(b, a);
  }

  /** Lets these nodes, or all, adopt a later epoch. New members are started and linked to the others. */
  adopt(topology: Topology, names: readonly string[] = allMembers(topology).map(({ name }) => name)): void {
    const isNew = (name: string) => !this.nodes.has(name);
    for (const name of names) if (!isNew(name)) this.node(name).cluster.adopt(topology);
    for (const name of names.filter(isNew)) this.#add(name, topology);
    for (const a of this.nodes.keys()) for (const b of this.nodes.keys()) if (a !== b) this.#relink(a, b);
  }

  /** The topology that n1 has adopted. */
  get topology(): Topology {
    return this.node('n1').cluster.topology;
  }

  /** A member for a topology. */
  member(name: string): ClusterMember {
    const address = { host: name, port: 1 };
    return { name, place: name, joinedAt: 1, zone: name, weight: 1, bus: address, client: address };
  }

  #relink(from: string, to: string): void {
    const peer = this.node(from).cluster.peerOf(to);
    if (peer !== undefined && !peer.linked && this.node(to).isUp) this.#link(from, to);
  }

  /** Stops nodes, one after the other. All others learn that they are dead. */
  kill(...names: readonly string[]): void {
    for (const name of names) this.#kill(name);
  }

  /** Lets killed nodes continue with their data, and links them to all others that are up. */
  bringBack(...names: readonly string[]): void {
    for (const name of names) this.node(name).isUp = true;
    for (const name of names)
      for (const other of this.nodes.values()) if (other.name !== name && other.isUp) this.heal(name, other.name);
  }

  #kill(name: string): void {
    this.node(name).isUp = false;
    for (const other of this.nodes.keys()) if (other !== name) this.cut(name, other);
    for (const { cluster } of this.nodes.values()) {
      const peer = cluster.peerOf(name);
      if (peer !== undefined) peer.alive = false;
    }
  }

  /**
   * Starts the node as a new actor without its data, and links it to all others that are up.
   *
   * @param keyspaces its configuration from now on.
   */
  restartEmpty(name: string, keyspaces?: readonly KeyspacePolicy[]): void {
    const node = this.node(name);
    node.counters = new ReplicationCounters();
    node.cluster = this.#start(name, node.counters, node.disk, node.cluster.topology, keyspaces);
    node.cluster.beginRebuild();
    this.bringBack(name);
  }

  /** Runs an operation. @returns an array that gets its outcome when there is one. */
  write(name: string, key: string, mutation: Mutation, db = 1, need?: ReplicaCount): CopiedOutcome[] {
    const keyspace = this.keyspace(name, db);
    const bytes = Buffer.from(key);
    const outcomes: CopiedOutcome[] = [];
    const { read: readNeed, write: writeNeed } = keyspace.policy;
    this.node(name).engine.forwarder.run(
      keyspace,
      { kind: 'write', db, slot: slotOf(bytes), key: bytes, mutation, need: need ?? writeNeed, readNeed },
      { complete: outcome => outcomes.push(tell(outcome, mutation.returnBefore === true)) },
    );
    return outcomes;
  }

  set(name: string, key: string, value: string, db = 1, need?: ReplicaCount): CopiedOutcome[] {
    return this.write(name, key, setTo(value), db, need);
  }

  /** Sets a key, and delivers all messages. */
  store(name: string, key: string, value: string, db = 1, need?: ReplicaCount): void {
    this.set(name, key, value, db, need);
    this.settle();
  }

  del(name: string, key: string, db = 1): CopiedOutcome[] {
    return this.write(name, key, { kind: 'delete' }, db);
  }

  get(name: string, key: string, db = 1, need?: ReplicaCount): CopiedOutcome[] {
    const keyspace = this.keyspace(name, db);
    const bytes = Buffer.from(key);
    const outcomes: CopiedOutcome[] = [];
    this.node(name).engine.forwarder.run(
      keyspace,
      {
        kind: 'read',
        db,
        slot: slotOf(bytes),
        key: bytes,
        need: need ?? keyspace.policy.read,
        maxValueBytes: ANY_LENGTH,
      },
      { complete: outcome => outcomes.push(tell(outcome, true)) },
    );
    return outcomes;
  }

  /** The record in a node's own store, which may be a tombstone. */
  heldAt(name: string, key: string, db = 1): StoredRecord | undefined {
    return recordIn(this.keyspace(name, db).store, key);
  }

  /** The value in a node's own store: `undefined` for nothing, `null` for a tombstone. */
  valueAt(name: string, key: string, db = 1): string | null | undefined {
    return valueIn(this.keyspace(name, db).store, key);
  }

  /** Puts a value into the store of one node only, timestamped by it, as if every message about it had been lost. */
  plant(name: string, key: string | Buffer, value: string | Buffer | undefined, db = 1, expiryAtMs = NEVER): void {
    const { context } = this.node(name).engine;
    const { store } = this.keyspace(name, db);
    const bytes = Buffer.from(key);
    const stamp = context.stamps.next(context.clock.wallMs());
    const copy = value === undefined ? undefined : Buffer.from(value);
    store.putValue(slotOf(bytes), store.hashOf(bytes), bytes, copy, stamp, context.self, expiryAtMs);
  }

  protected deliver({ from, to, bytes }: Envelope): void {
    const { cluster, isUp } = this.node(to);
    const peer = cluster.peerOf(from);
    if (isUp && peer !== undefined) cluster.receive(peer, bytes);
  }

  #link(from: string, to: string): void {
    const { cluster } = this.node(from);
    cluster.peerOf(to)!.alive = true;
    cluster.linkUp(to);
  }

  #unlink(from: string, to: string): void {
    this.discard(from, to);
    this.node(from).cluster.linkDown(to);
  }

  #send(from: string, to: string, head: Uint8Array, body: Uint8Array | undefined, isOrdered: boolean): boolean {
    const bytes = Buffer.concat(body === undefined ? [head] : [head, body]);
    const type = TYPES.get(bytes[0]!)!;
    const message = { from, to, type, bytes, isOrdered };
    if (!this.post(message)) return false;
    this.sent.push(message);
    return true;
  }

  #add(name: string, topology?: Topology): void {
    const [counters, disk] = [new ReplicationCounters(), new TestDisk()];
    const cluster = this.#start(name, counters, disk, topology);
    this.nodes.set(name, {
      name,
      counters,
      disk,
      cluster,
      wallOffsetMs: 0,
      isUp: true,
      get engine() {
        return this.cluster.engines[0] as LeaderlessEngine;
      },
    });
  }

  #start(
    name: string,
    counters: ReplicationCounters,
    disk: TestDisk,
    topology?: Topology,
    keyspaces: readonly KeyspacePolicy[] = this.#options.keyspaces ?? [EVENTUAL, QUORUM],
  ): Cluster {
    const { limits, antiEntropy, hints } = this.#options;
    const options = nodeOptions(name, {
      keyspaces,
      replication: { ...LIMITS, ...limits },
      antiEntropy: { ...ANTI_ENTROPY, ...antiEntropy },
      collector: COLLECTOR,
      hints: { ...HINTS, ...hints },
    });
    const bootstrapMembers = Array.from({ length: this.#options.nodes }, (_, i) => this.member(`n${i + 1}`));
    const identity = {
      id: '0'.repeat(32),
      hashKey: [1, 2],
      tokens: 4096,
      topology: topology ?? bootstrapTopology(bootstrapMembers),
    } as const;
    const say: Log['info'] = (event, fields) => void this.logged.push({ node: name, event, fields });
    const clock = {
      wallMs: () => STAMP_EPOCH_MS + 1_000_000 + this.nowMs + (this.nodes.get(name)?.wallOffsetMs ?? 0),
      monotonicMs: () => this.nowMs,
    };
    const actor = `${name}.${String(++this.#starts).padStart(16, '0')}`;
    const guard = new ClockGuard(clock, options.maxClockDriftMs, () => {});
    const ports: ClusterPorts = {
      clock: guard,
      outbox: {
        send: (to, head, body) => this.#send(name, to, head, body, false),
        sendOrdered: (to, head, body) => this.#send(name, to, head, body, true),
        hasLinkFrom: () => true,
        commonVersion: () => NEWEST_VERSION,
        dial: () => {},
        disconnect: () => {},
      },
      rings: RINGS,
      stamps: new HybridClock(),
    };
    const host: Omit<TransactionHost, keyof ClusterHost> = {
      lua: LUA_MODULE,
      scripts: new ScriptCache(),
      publish: () => {},
      publishAndConfirm: (_space, _channel, _payload, done) => {
        done();
        return 0;
      },
      calledByScript: () => {},
      countReads: () => {},
      refused: () => {},
      clock: guard,
      random: new SeededRandom(this.#starts),
      stamps: ports.stamps,
      actors: new Actors(),
      processes: { actorOf: () => undefined, isGone: () => false },
      actor,
      log: { info: say, warn: say, error: say },
      durabilityOf: mode => new Durability(mode, disk),
      soon: action => void (this.#turn === undefined ? action() : this.#turn.push(action)),
      later: action => action(),
      whenDurable: done => done(),
      workingMemory: new WorkingMemory(),
      commandFailed: RETHROW,
      keyspaceEvents: new KeyspaceEvents(() => {}),
      unavailableReason: () => undefined,
      sawEpoch: (from, epoch) => void this.epochsSeen.push({ node: name, from: from.name, epoch }),
    };
    const { requestTimeoutMs } = options.replication;
    return new Cluster(identity, { name, requestTimeoutMs }, ports, clusterHost => [
      new LeaderlessEngine(options, { ...host, ...clusterHost }, counters),
    ]);
  }
}

export function recordIn(store: RecordStore, key: string): StoredRecord | undefined {
  const bytes = Buffer.from(key);
  const ref = store.find(slotOf(bytes), store.hashOf(bytes), bytes);
  return ref === NO_RECORD ? undefined : store.records.read(ref);
}

/** `undefined` for nothing, `null` for a tombstone. */
export function valueIn(store: RecordStore, key: string): string | null | undefined {
  const record = recordIn(store, key);
  return record && (record.value === undefined ? null : Buffer.from(record.value).toString());
}

export function setTo(value: string | Buffer, changes: Partial<Extract<Mutation, { kind: 'set' }>> = {}): Mutation {
  const bytes = Buffer.from(value);
  return { kind: 'set', value: bytes, expiry: NEVER, condition: 'always', returnBefore: false, ...changes };
}

/** The outcome of an operation that has exactly one. */
export function only(outcomes: readonly CopiedOutcome[]): CopiedOutcome {
  assert(outcomes.length === 1, `The operation has ${outcomes.length} outcomes`);
  return outcomes[0]!;
}

export const WRITTEN = { status: 'written', applied: true, before: undefined } as const;
export const read = (value: string | undefined) => ({ status: 'read', value }) as const;

/** Matches messages from one node to another, of one type or any. */
export function between(from: string, to: string, type?: keyof typeof MessageType): Predicate {
  return message => message.from === from && message.to === to && (type === undefined || message.type === type);
}

/** Matches messages from or to `name`. */
export function about(name: string, type?: keyof typeof MessageType): Predicate {
  return message => (message.from === name || message.to === name) && (type === undefined || message.type === type);
}

export function ofType(type: keyof typeof MessageType): Predicate {
  return message => message.type === type;
}

const TYPES = new Map<number, keyof typeof MessageType>();
for (const [name, type] of Object.entries(MessageType)) TYPES.set(type, name as keyof typeof MessageType);

function tell(outcome: Outcome, wantsValue: boolean): CopiedOutcome {
  if (outcome.status === 'read') {
    const { found } = outcome;
    if (found === undefined) return { status: 'read', value: undefined };
    const value = Buffer.from(bytesOf(found)).toString();
    return found.expiryAtMs === NEVER
      ? { status: 'read', value }
      : { status: 'read', value, expiryAtMs: found.expiryAtMs };
  }
  if (outcome.status === 'replied') return { status: 'read', value: outcome.reply.toString() };
  if (outcome.status !== 'written') return outcome;
  const { applied, before } = outcome;
  const kept = before !== undefined && wantsValue ? Buffer.from(bytesOf(before)).toString() : undefined;
  return { status: 'written', applied, before: kept };
}
