import { runLocalQuery } from '../../src/commands/connection/client-queries.ts';
import type { ClientQuery, ClientQueryResponse } from '../../src/commands/ports/clients.ts';
import type { Membership, ServerMoves, ServerNode, ServerSlotRange } from '../../src/commands/ports/cluster.ts';
import type { Connection } from '../../src/commands/ports/connection.ts';
import { type KillDone, NOT_BUSY, type ServerKeyspace } from '../../src/commands/ports/keyspaces.ts';
import { LatencySpikes } from '../../src/commands/ports/latency-spikes.ts';
import type { ExplainSubject, QuarantinedRecord, ReplicaVersion } from '../../src/commands/ports/replication.ts';
import type { Server } from '../../src/commands/ports/server.ts';
import type { SettingProblem } from '../../src/commands/ports/settings.ts';
import type { ServerMemory } from '../../src/commands/ports/stats.ts';
import type { ServerDisk } from '../../src/commands/ports/storage.ts';
import { changeOfImmutable } from '../../src/commands/server/config-set.ts';
import type { BackupResult } from '../../src/lib/ports/disk.ts';
import type { RemoteMember } from '../../src/lib/remote-regions.ts';
import { WorkingMemory } from '../../src/lib/working-memory.ts';
import { PubSub } from '../../src/node/pubsub/pubsub.ts';
import { HotKeys } from '../../src/node/sessions/hot-keys.ts';
import { SlowLog } from '../../src/node/sessions/slow-log.ts';
import type { ReplyWriter } from '../../src/protocol/resp/reply-writer.ts';
import { END_OF_KEYS, type KeyPage } from '../../src/storage/operations/key-page.ts';
import { noHolding } from '../node/pubsub/no-holding.ts';
import { usersOfOneNode } from './users-of-one-node.ts';

const POSITION_STEP = 2 ** 20;

/** A member of the fake cluster: `fakeNode(1)` is n1, on 10.0.0.1:6379. */
export function fakeNode(number: number, changes: Partial<ServerNode> = {}): ServerNode {
  return {
    name: `n${number}`,
    clusterNodeId: String(number).repeat(40),
    actor: `n${number}.00c0ffee00c0ffee`,
    client: { host: `10.0.0.${number}`, port: 6379 },
    bus: { host: `10.0.0.${number}`, port: 16379 },
    zone: 'default',
    weight: 1,
    isSelf: number === 1,
    status: 'alive',
    linked: true,
    refilling: false,
    heldDown: false,
    clockOff: false,
    ring: 'member',
    primarySlots: 5461,
    replicaSlots: 16384,
    ...changes,
  };
}

const KEYSPACE: ServerKeyspace = {
  ttlMs: 0,
  db: 0,
  lastDb: 0,
  name: 'eventual',
  policy: 'eventual',
  replicas: 3,
  read: 'one',
  write: 'one',
  readNeed: 1,
  writeNeed: 1,
  sloppy: false,
  readRepair: 'async',
  coordinator: 'any',
  durability: 'none',
  keys: 0,
  tombstones: 0,
  tombstoneBytes: 0,
  expiring: 0,
  usedBytes: 0,
  reservedBytes: 0,
  filledPages: 0,
  maxMemoryBytes: 0,
  evictionPolicy: 'noeviction',
  evictedKeys: 0,
  rebuildingSlots: 0,
};

/** A `Server` whose state the tests set. It belongs to a cluster of three nodes. */
export class FakeServer implements Server, Membership {
  readonly membership: Membership = this;
  readonly channels = new PubSub({
    workingMemory: new WorkingMemory(),
    clock: { wallMs: () => this.wallMs(), monotonicMs: () => this.monotonicMs() },
    log: { info: () => {}, warn: () => {}, error: () => {} },
    held: noHolding(),
    hasEvents: () => false,
    timeoutMs: 500,
    peers: () => [],
    firstId: 1,
    send: () => false,
  });
  idleSeconds = (): number => 0;
  isLoading = (): boolean => false;
  disk: ServerDisk | undefined;
  version = '0.1.0';
  runId = 'a'.repeat(40);
  processId = 4242;
  port = 6379;
  startedWallMs = 1_760_000_000_000;
  cluster: Membership['cluster'] = { id: 'c1', epoch: 1, size: 3 };
  bootstrapStatus = '2 of 3 members seen';
  members: readonly ServerNode[] = [fakeNode(1), fakeNode(2), fakeNode(3)];
  ranges: readonly ServerSlotRange[] = [];
  readonly users = usersOfOneNode();
  selectedEvents = '';
  settingsShown: ReadonlyMap<string, string> = new Map();
  counters: Readonly<Record<string, string | number>> = {};
  errors: ReadonlyMap<string, number> = new Map();
  versions: readonly ReplicaVersion[] = [];
  opened: readonly Connection[] = [];
  convergence: { differing: number } | { unavailable: string } = { differing: 0 };
  syncFailure: string | undefined;
  ringError: string | undefined;
  moves: ServerMoves | undefined;
  faultCommands = true;
  readonly clusterEnabled = true;
  readonly hasLeft = false;
  readonly clusterView: Server['clusterView'] = {
    mayRedirect: false,
    availabilityZone: undefined,
    redirect: () => undefined,
    endpointOf: () => undefined,
    endpoints: () => [],
    showsEvents: () => true,
    hostnameOf: () => undefined,
    preferredHostOf: ({ client }) => client.host,
    sawClusterClient: () => {},
    sawScan: () => {},
  };
  readonly sizesIn = () => [];
  readonly sentinel: Server['sentinel'] = {
    masterName: 'mymaster',
    refusal: undefined,
    abstention: undefined,
    findMaster: (_, done) => done(this.members[0]),
  };
  readonly executable = '/usr/bin/coterie';
  readonly configFile = '';
  readonly refusalOfSetting = () => undefined;
  readonly rememberPassword = () => {};
  readonly shareSettings: Server['shareSettings'] = (_, done) => done();
  readonly rewriteConfig = () => 'The server is running without a config file';
  readonly setting = (name: string): string | undefined => this.settings().get(name);
  readonly tuning = new Map<string, string>();
  readonly hotKeys = new HotKeys({ wallMs: () => 0, monotonicMs: () => 0 }, () => ({ system: 0, user: 0 }));
  readonly slowCommands = new SlowLog();
  readonly spikes = new LatencySpikes();
  readonly monitors = { begin: () => {}, end: () => {} };
  readonly tracking = { maxKeys: 0, begin: () => {}, end: () => {}, hasClient: () => false };
  made: BackupResult = { path: '/backups/monday/n1' };
  heldBack: readonly QuarantinedRecord[] = [];
  /** The requested ring changes and faults, as text. */
  readonly requests: string[] = [];
  keyspaceChanges: Partial<ServerKeyspace> = {};
  /** The keys of every keyspace, or why they are unavailable. */
  liveKeys: () => readonly Buffer[] | string = () => [];
  maxReplyBytes = 512 << 20;
  machine = { os: 'Linux 6.1 x86_64', memoryBytes: 2 ** 34 };
  /** Deletes the keys of every keyspace. @returns an error if that fails. */
  flushed: () => string | undefined = () => undefined;
  /** Where deferred replies go. Set by `FakeSession`. */
  defer: () => (fill: (reply: ReplyWriter) => void) => void = () => () => {};
  wallMs: () => number = () => this.startedWallMs + 90_061_500;

  selectKeyspaceEvents(selection: string, done: () => void): void {
    this.selectedEvents = selection;
    done();
  }

  wallMicros(): number {
    return this.wallMs() * 1000 + 7;
  }

  monotonicMs(): number {
    return 65_999;
  }

  get self(): ServerNode {
    return this.members.find(({ isSelf }) => isSelf)!;
  }

  nodes(): readonly ServerNode[] {
    return this.members;
  }

  slotRanges(): readonly ServerSlotRange[] {
    return this.ranges;
  }

  isMasterOf(): boolean {
    return false;
  }

  replicasOf(): readonly ServerNode[] {
    return this.members;
  }

  keyspaces(): readonly ServerKeyspace[] {
    return [{ ...KEYSPACE, ...this.keyspaceChanges }];
  }

  shards(db: number): string {
    return `ERR there is no strong keyspace ${db}`;
  }

  readonly longScripts = { busyAfterMs: 5_000, refusesCommands: false };

  killScripts(_db: number, _target: string, done: KillDone): void {
    done(NOT_BUSY);
  }

  reshard(db: number, _count: number, done: (error: string) => void): void {
    done(this.shards(db));
  }

  bootstrapGroup(db: number): string | undefined {
    return db === 3 ? undefined : `ERR there is no strong keyspace ${db}`;
  }

  groups(): readonly [] {
    return [];
  }

  keysInSlot(_db: number, slot: number): number {
    return slot;
  }

  /** A key's scan position is its index in the list, scaled by the unit. */
  listKeys(
    _db: number,
    from: number,
    limit: number,
    done: (page: KeyPage | { unavailable: string }) => void,
    type = 'string',
  ): void {
    const keys = this.liveKeys();
    if (typeof keys === 'string') return done({ unavailable: keys });
    if (type !== 'string') return done({ keys: [], next: END_OF_KEYS });
    const first = Math.ceil(from / POSITION_STEP);
    const end = first + limit;
    done({ keys: keys.slice(first, end), next: end < keys.length ? end * POSITION_STEP : END_OF_KEYS });
  }

  countKeys(_db: number, done: (result: { count: number } | { unavailable: string }) => void): void {
    const keys = this.liveKeys();
    done(typeof keys === 'string' ? { unavailable: keys } : { count: keys.length });
  }

  flush(db: number, done: (error: string | undefined) => void): void {
    this.requests.push(`flush ${db}`);
    done(this.flushed());
  }

  readonly countKeyspace = this.countKeys;
  readonly flushKeyspace = this.flush;

  random(bound: number): number {
    return Math.floor(bound / 2);
  }

  runLater(_connection: Connection, slice: () => void): void {
    slice();
  }

  explain(_db: number, _key: Buffer, _what: ExplainSubject, done: (versions: readonly ReplicaVersion[]) => void): void {
    done(this.versions);
  }

  converged(db: number, done: (result: { differing: number } | { unavailable: string }) => void): void {
    this.requests.push(`converged ${db}`);
    done(this.convergence);
  }

  sync(db: number, done: (unavailable?: string) => void): void {
    this.requests.push(`sync ${db}`);
    done(this.syncFailure);
  }

  quarantined(): readonly QuarantinedRecord[] {
    return this.heldBack;
  }

  dropQuarantined(of: { readonly db: number; readonly key: Buffer } | 'all'): number {
    this.requests.push(of === 'all' ? 'clear' : `drop ${of.db} ${of.key}`);
    return this.heldBack.length;
  }

  remoteMembers(): readonly RemoteMember[] {
    return [];
  }

  placementFault(): undefined {}

  movesOf(): ServerMoves | undefined {
    return this.moves;
  }

  leave(name: string, done: (error: string | undefined) => void): void {
    this.requests.push(`leave ${name}`);
    done(this.ringError);
  }

  forget(name: string, done: (error: string | undefined) => void): void {
    this.requests.push(`forget ${name}`);
    done(this.ringError);
  }

  bootstrapPlacementGroup(_isForced: boolean, done: (error: string | undefined) => void): void {
    done(undefined);
  }

  forgetRegions(regions: readonly string[], isForced: boolean, done: (error: string | undefined) => void): void {
    this.requests.push(`forget regions ${regions.join()}${isForced ? ' by force' : ''}`);
    done(this.ringError);
  }

  sendRdb(): string {
    return 'ERR this server has no keys to send';
  }

  backupMember(member: string, name: string, done: (made: BackupResult) => void): void {
    this.backup(`${name} of ${member}`, done);
  }

  backup(name: string, done: (made: BackupResult) => void): void {
    this.requests.push(`backup ${name}`);
    done(this.made);
  }

  injectFault(about: readonly string[], down: boolean): void {
    this.requests.push(`${about.join(' ')} ${down ? 'down' : 'up'}`);
  }

  pauseClients(commands: string, forMs: number): void {
    this.requests.push(`pause ${commands} ${forMs}`);
  }

  resumeClients(): void {
    this.requests.push('resume');
  }

  shutDown(): void {
    this.requests.push('shut down');
  }

  deferReply(): (fill: (reply: ReplyWriter) => void) => void {
    return this.defer();
  }

  /** No other node has clients. */
  queryAllNodes(query: ClientQuery, take: (answer: ClientQueryResponse) => void, done: () => void): void {
    const answer = query.about === 'flush' || query.about === 'scripts' ? { counts: [0] } : runLocalQuery(query, this);
    if ('counts' in answer) take({ counts: answer.counts, texts: [] });
    else take({ counts: [], texts: [...answer.texts].filter(text => text !== undefined) });
    done();
  }

  connections(): Iterable<Connection> {
    return this.opened;
  }

  settings(): ReadonlyMap<string, string> {
    return this.settingsShown;
  }

  disconnect(connection: Connection): void {
    connection.closeAfterReply();
  }

  reconfigure(values: ReadonlyMap<string, string>): SettingProblem | undefined {
    return changeOfImmutable(values, this.settingsShown);
  }

  errorsByCommand(): ReadonlyMap<string, never> {
    return new Map<string, never>();
  }

  latencyByCommand(): ReadonlyMap<string, never> {
    return new Map<string, never>();
  }

  resetStatistics(): void {}

  statistics(): Readonly<Record<string, string | number>> {
    return this.counters;
  }

  errorsByCode(): ReadonlyMap<string, number> {
    return this.errors;
  }

  memory(): ServerMemory {
    return {
      residentBytes: 20_971_520,
      usedBytes: 10_486_784,
      peakBytes: 15_728_640,
      clientBytes: 1_000,
      working: { usedBytes: 2_000, limits: { totalBytes: 128 << 20, heapBytes: 64 << 20 } },
    };
  }
}
