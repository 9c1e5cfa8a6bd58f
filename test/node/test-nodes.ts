import { RingCache } from '../../src/cluster/ring/ring-cache.ts';
import { LONG_MESSAGE_BYTES } from '../../src/engine-host/wire/message-type.ts';
import { LUA_MODULE } from '../../src/io/package/lua-module.ts';
import { snowballStem } from '../../src/io/package/stemmer.ts';
import type { Disk } from '../../src/lib/ports/disk.ts';
import type { LogFields } from '../../src/lib/ports/log.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import type { EngineFactory } from '../../src/node/member/make-engines.ts';
import { Node } from '../../src/node/node.ts';
import type { NodeOptions, NodePorts } from '../../src/node/options/node-options.ts';
import { NEWEST_VERSION, OLDEST_PROPOSED_VERSION } from '../../src/protocol/redis/log-version.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { ScriptCompiler } from '../../src/scripting/compiled/script-compiler.ts';
import { storedKeyspace } from '../../src/sim/checkers/stored-keyspace.ts';
import { SimulatedCache } from '../../src/sim/disk/simulated-cache.ts';
import { SimulatedDisk } from '../../src/sim/disk/simulated-disk.ts';
import { NO_DISK_FAULTS, SimulatedDrive } from '../../src/sim/disk/simulated-drive.ts';
import { VirtualTime } from '../../src/sim/world/virtual-clock.ts';
import type { StoredRecord } from '../../src/storage/records/record.ts';
import { EVENTUAL, QUORUM, recordIn } from '../dynamo/test-network.ts';
import { ManualNetwork, type Message } from '../support/manual-network.ts';
import { nodeOptions } from '../support/node-options.ts';
import { executeAlone } from './execute-alone.ts';

/** The name of a node's store on its drive. */
export const STORE = 'data';

/** Rings are immutable and slow to build, so all tests share them. */
const RINGS = new RingCache();

export interface Envelope extends Message {
  readonly bytes: Buffer;
  /** Whether it is in the lane of long messages, which short ones may overtake. */
  readonly isInLongLane: boolean;
  /** The end of `bytes` as it was passed. A real bus reads it later, so it must not change. */
  readonly body?: Uint8Array | undefined;
}

export interface TestOptions extends Partial<NodeOptions> {
  /** Replaces the built-in engines. */
  readonly engines?: EngineFactory;
}

/** The same options for all nodes, or a function of a node's name. */
export type OptionsOf = TestOptions | ((name: string) => TestOptions);

/** A command: its arguments, or a line with spaces between them. */
export type Command = string | readonly (string | Buffer)[];

let initiallyOutdated: readonly string[] = [];

/** Creates nodes whose cluster is bootstrapped at the version of 0.8.0, because `n1` is `outdated`. */
export function asRelease080<T extends Nodes>(create: () => T): T {
  initiallyOutdated = ['n1'];
  try {
    return create();
  } finally {
    initiallyOutdated = [];
  }
}

/**
 * Complete nodes in one process. Messages arrive when the test delivers them, and links stay up until it breaks them.
 */
export class Nodes extends ManualNetwork<Envelope> {
  readonly nodes = new Map<string, Node>();
  readonly logged: string[] = [];
  /** The `reason` of the last error that each node has logged with one. */
  readonly reasons = new Map<string, string>();
  /** The hosts that each node keeps links to. */
  readonly dialled = new Map<string, Set<string>>();
  nowMs = 0;
  /** Otherwise an exception that a node contains and logs fails the test. */
  expectsExceptions = false;
  /** How much time each reading of the monotonic clock takes. */
  msALook = 0;
  /** Called before each reading of a wall clock, so that time can pass within a command. */
  onWallClock: (() => void) | undefined;
  /** Added to the wall clock of a node. */
  readonly wallOffsetsMs = new Map<string, number>();
  /** Broken links, as `n1>n2`. */
  readonly broken = new Set<string>();
  /** Nodes with the links of 0.8.0. A cluster that is bootstrapped with one has its version until none is left. */
  readonly outdated = new Set<string>(initiallyOutdated);
  /** An event-loop iteration takes 20 ms instead of no time, and messages are in flight for one iteration. */
  areSlow = false;
  /** The scratch space of nodes that start from now on. Without any, a voter that misses a compaction gets a snapshot. */
  scratchBytes = 0;
  /** Actions for the end of an event-loop iteration run then, as in a real node, instead of at once. */
  defersSoon = false;
  /** Messages of the long lane arrive one iteration later than short ones. */
  longLaneIsSlow = false;
  /** The drives of nodes with keyspaces on disk. They outlive the nodes' processes. */
  readonly drives = new Map<string, SimulatedDrive>();
  /** The time of the drives. It follows `nowMs`. */
  readonly #time = new VirtualTime();
  /** Messages that arrive in the next iteration, after the short ones. */
  #late: Envelope[] = [];
  /** Callbacks for the next event-loop iteration. */
  #later: { readonly name: string; readonly action: () => void }[] = [];
  /** Callbacks for the end of this one. */
  #soon: { readonly name: string; readonly action: () => void }[] = [];
  #starts = 0;
  #size: Partial<NodeOptions> = { expectNodes: 3 };
  readonly #optionsOf: (name: string) => TestOptions;

  /** @param options for every process that is started. */
  constructor(options: OptionsOf = {}) {
    super();
    this.#optionsOf = typeof options === 'function' ? options : () => options;
  }

  /** The names of the running nodes. */
  get names(): string[] {
    return [...this.nodes.keys()];
  }

  /** Starts and links n1, n2, …, and gives them `ms` to bootstrap their cluster. */
  bootstrap(count = 3, ms = 3_000): this {
    this.#size = { expectNodes: count, alone: count === 1 };
    for (let i = 1; i <= count; i++) this.add(`n${i}`);
    this.linkAll();
    this.advance(ms);
    return this;
  }

  /** Starts a process, without links. */
  add(
    name: string,
    changes: TestOptions = {},
    ports: Pick<NodePorts, 'disk' | 'backups' | 'aclFile' | 'dumpFiles'> = {},
  ): Node {
    const { engines, ...given } = { ...this.#size, ...this.#optionsOf(name), ...changes };
    const options = nodeOptions(name, {
      keyspaces: [EVENTUAL, QUORUM],
      version: '1.2.3',
      settings: new Map([['port', '6379']]),
      ...given,
    });
    const dialled = new Set<string>();
    this.dialled.set(name, dialled);
    const say = (event: string) => this.logged.push(`${name}: ${event}`);
    const error = (event: string, fields?: LogFields): void => {
      say(event);
      if (fields?.['reason'] !== undefined) this.reasons.set(name, String(fields['reason']));
      if (fields?.['stack'] !== undefined && !this.expectsExceptions) throw new Error(String(fields['stack']));
    };
    const nodePorts: NodePorts = {
      clock: {
        wallMs: () => {
          this.onWallClock?.();
          return 1_800_000_000_000 + this.nowMs + (this.wallOffsetsMs.get(name) ?? 0);
        },
        monotonicMs: () => (this.nowMs += this.msALook),
      },
      random: new SeededRandom(++this.#starts),
      outbox: {
        send: (to, head, body) => this.#post(name, to, head, body, false),
        sendOrdered: (to, head, body) => this.#post(name, to, head, body, true),
        backlogBytes: to => this.waitingBytes(name, to),
        hasLinkFrom: from => !this.broken.has(`${from}>${name}`),
        commonVersion: peer =>
          this.outdated.has(peer) || this.outdated.has(name) ? OLDEST_PROPOSED_VERSION : NEWEST_VERSION,
        dial: ({ host }) => void dialled.add(host),
        disconnect: ({ host }) => void dialled.delete(host),
      },
      log: { info: say, warn: say, error },
      lua: LUA_MODULE,
      stemmer: snowballStem,
      scriptCompiler: name === 'n2' ? undefined : new ScriptCompiler(LUA_MODULE, { warmUpRuns: 0 }),
      process: {
        id: 42,
        machine: { os: 'Linux 6.1 x86_64', memoryBytes: 2 ** 34 },
        memory: () => ({ residentBytes: 7, heapUsedBytes: 3 }),
        cpuSeconds: () => ({ system: 1.5, user: 2.25 }),
      },
      soon: action => (this.defersSoon ? void this.#soon.push({ name, action }) : action()),
      later: action => void this.#later.push({ name, action }),
      rings: RINGS,
      disk:
        ports.disk ??
        (options.keyspaces.some(({ durability }) => durability !== 'none') ? this.diskOf(name) : undefined),
      backups: ports.backups,
      aclFile: ports.aclFile,
      dumpFiles: ports.dumpFiles,
    };
    const drive = nodePorts.disk && this.drives.get(name);
    const graphFiles = drive && new SimulatedCache(drive, nodePorts.later);
    const node = new Node(options, { ...nodePorts, graphFiles }, engines);
    this.nodes.set(name, node);
    return node;
  }

  /** Kills the process, or cuts the power; what is on disk stays. */
  kill(name: string): void {
    this.nodes.delete(name);
    this.#later = this.#later.filter(each => each.name !== name);
    this.#soon = this.#soon.filter(each => each.name !== name);
    this.drives.get(name)?.crash(STORE);
  }

  /** Kills nodes at the same moment, and tells the others that their links are down. */
  crash(...names: readonly string[]): void {
    for (const name of names) this.kill(name);
    for (const name of names) for (const node of this.nodes.values()) node.linkDown(name);
  }

  /** The bytes that are waiting for a link. */
  waitingBytes(_from: string, _to: string): number {
    return 0;
  }

  node(name: string): Node {
    return this.nodes.get(name)!;
  }

  /** The names of a key's owners in the order of its preference list, as a node knows them. */
  ownersOf(key: string, db = 0, seenBy = 'n1'): readonly string[] {
    const database = this.node(seenBy).cluster!.databaseOf(db)!;
    return database.replicasOf(slotOf(Buffer.from(key))).map(({ name }) => name);
  }

  /** The record in a node's own store, which may be a tombstone. */
  heldAt(name: string, key: string, db = 0): StoredRecord | undefined {
    return recordIn(storedKeyspace(this.node(name), db)!.store, key);
  }

  /** Sends commands on a new connection, and lets `ms` pass after each. @returns all replies. */
  run(name: string, ms: number, ...commands: readonly Command[]): string {
    const { execute, output } = client(this.node(name));
    for (const command of commands) {
      execute(command);
      if (ms === 0) this.settle();
      else this.advance(ms);
    }
    return output();
  }

  diskOf(name: string): Disk {
    const drive = this.drives.get(name) ?? new SimulatedDrive(new SeededRandom(1), this.#time, NO_DISK_FAULTS);
    this.drives.set(name, drive);
    drive.scratchBytes = this.scratchBytes;
    const disk = drive.open(STORE);
    if (!(disk instanceof SimulatedDisk)) throw new Error(disk.message);
    return disk;
  }

  #post(from: string, to: string, head: Uint8Array, body: Uint8Array | undefined, isOrdered: boolean): boolean {
    const bytes = Buffer.concat(body === undefined ? [head] : [head, body]);
    const isInLongLane = isOrdered || bytes.length > LONG_MESSAGE_BYTES;
    return this.post({ from, to, bytes, isInLongLane, body });
  }

  protected deliver({ from, to, bytes }: Envelope): void {
    this.nodes.get(to)?.receive(from, bytes);
  }

  link(a: string, b: string): void {
    this.nodes.get(a)!.linkUp(this.nodes.get(b)!.member.identity());
    this.nodes.get(b)!.linkUp(this.nodes.get(a)!.member.identity());
  }

  linkAll(): void {
    const names = this.names.sort();
    for (const a of names) for (const b of names) if (a < b) this.link(a, b);
  }

  /** Brings up the links in both directions, also after `breakLink`. */
  restoreLink(a: string, b: string): void {
    this.broken.delete(`${a}>${b}`);
    this.broken.delete(`${b}>${a}`);
    this.node(b).heard(this.node(a).member.identity());
    this.node(a).heard(this.node(b).member.identity());
    this.link(a, b);
  }

  breakLink(a: string, b: string): void {
    this.broken.add(`${a}>${b}`).add(`${b}>${a}`);
    this.node(b).linkDown(a);
    this.node(a).linkDown(b);
  }

  /** Lets time pass until the condition holds. @throws after `limitMs` of virtual time. */
  advanceUntil(holds: () => boolean, stepMs = 20, limitMs = 200_000): void {
    for (let passedMs = 0; !holds(); passedMs += stepMs) {
      if (passedMs > limitMs) throw new Error(`never true: ${holds}\n${this.logged.slice(-20).join('\n')}`);
      this.advance(stepMs);
    }
  }

  /** Runs event-loop iterations until nothing is left to do. */
  override settle(): void {
    while (this.inFlight.length + this.#late.length + this.#later.length + this.#soon.length > 0) {
      for (const { action } of this.#later.splice(0)) action();
      const isLate = ({ isInLongLane }: Envelope): boolean => this.longLaneIsSlow && isInLongLane;
      const envelopes = this.inFlight.splice(0);
      const arriving = [...envelopes.filter(envelope => !isLate(envelope)), ...this.#late];
      this.#late = envelopes.filter(isLate);
      for (const { bytes, body } of arriving)
        if (body && !bytes.subarray(bytes.length - body.length).equals(body))
          throw new Error('A sent body has changed');
      for (const envelope of arriving) this.arrive(envelope);
      for (const { action } of this.#soon.splice(0)) action();
      if (this.areSlow) return;
    }
  }

  advance(ms: number): void {
    for (let passed = 0; passed < ms; passed += 20) {
      this.nowMs += 20;
      this.#time.run(this.nowMs);
      for (const node of this.nodes.values()) node.tick();
      this.settle();
    }
  }
}

export function three(options: OptionsOf = {}): Nodes {
  return new Nodes(options).bootstrap();
}

export function argumentsOf(command: Command): Buffer[] {
  const words = typeof command === 'string' ? command.split(' ') : command;
  return words.map(word => (typeof word === 'string' ? Buffer.from(word) : word));
}

/** A connection that lets no time pass, and whose replies are RESP as latin1 text. */
export function client(node: Node, id = 1) {
  let progress = 0;
  const socket = { id, address: 'c:1', localAddress: 'n:1', queuedBytes: 0, unreadBytes: 0 };
  const session = node.openSession(socket, () => progress++);
  return {
    session,
    execute: (command: Command) => {
      session.received(command.length);
      return executeAlone(session, argumentsOf(command));
    },
    output: () => Buffer.concat(session.output.takeSegments()).toString('latin1'),
    progress: () => progress,
  };
}
