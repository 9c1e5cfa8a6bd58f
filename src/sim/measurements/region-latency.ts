import { assert } from '../../lib/assert.ts';
import { randomFraction } from '../../lib/random.ts';
import { connect, type SimulatedReply } from '../simulated-client.ts';
import { checkRegions, nodesIn, regionAt } from '../world/regions.ts';
import type { SimProcess } from '../world/sim-process.ts';
import { VirtualWorld } from '../world/virtual-world.ts';
import { quantile } from './failure-detection.ts';

export interface RegionLatencyOptions {
  readonly seed: number;
  /** The number of nodes in each region. */
  readonly regions: readonly number[];
  readonly regionRoundTripMs: number;
  readonly db: number;
  /** The level that clients set with `COTERIE CONSISTENCY`; by default the keyspace's own. */
  readonly level?: string | undefined;
  /** How often each client sends each kind of command. */
  readonly repeats: number;
}

export interface RegionLatencyFigures {
  /** In virtual milliseconds, ascending, by kind of command. */
  readonly latenciesMs: ReadonlyMap<string, readonly number[]>;
  readonly errors: readonly string[];
  /** Retransmissions and hedged requests of leaderless keyspaces. */
  readonly resends: number;
  /** How often a written value crosses between regions, on average for each remote region. */
  readonly copies: number;
}

/**
 * Each kind of command, after the commands that prepare its key. `K` stands for a new key, and `*` for a value whose
 * copies are counted. Keys named `shared` are used by the clients of all regions at once.
 */
const KINDS: Readonly<Record<string, readonly string[]>> = {
  'SET, new key': ['SET K *'],
  'SET, existing': ['SET K a', 'SET K *'],
  'SET NX, new key': ['SET K * NX'],
  'SET NX, existing': ['SET K a', 'SET K b NX'],
  'GET, hit': ['SET K a', 'GET K'],
  'GET, miss': ['GET K'],
  'DEL, existing': ['SET K a', 'DEL K'],
  'DEL, missing': ['DEL K'],
  'EXPIRE, existing': ['SET K a', 'EXPIRE K 1000'],
  'EXPIRE, missing': ['EXPIRE K 1000'],
  'INCR, new key': ['INCR K'],
  'INCR, existing': ['INCR K', 'INCR K'],
  'INCR, shared': ['INCR shared:counter'],
  'GET, shared': ['GET shared:counter'],
  'HSET, new key': ['HSET K f *'],
  'HSET, existing': ['HSET K f a', 'HSET K g *'],
  'HSET, shared': ['HSET shared:hash K a'],
  'HGET, miss': ['HGET K f'],
  'HGETALL, hit': ['HSET K f a', 'HGETALL K'],
  'HGETALL, shared': ['HGETALL shared:hash'],
  'HDEL, existing': ['HSET K f a g b', 'HDEL K f'],
  'DEL, hash': ['HSET K f a', 'DEL K'],
  'EXPIRE, hash': ['HSET K f a', 'EXPIRE K 1000'],
  'SADD, new key': ['SADD K a'],
  'SADD, existing': ['SADD K a', 'SADD K b'],
  'SMEMBERS, hit': ['SADD K a', 'SMEMBERS K'],
  'SREM, existing': ['SADD K a b', 'SREM K a'],
  'ZADD, new key': ['ZADD K 1 a'],
  'ZINCRBY, existing': ['ZADD K 1 a', 'ZINCRBY K 1 a'],
  'ZRANGE, hit': ['ZADD K 1 a', 'ZRANGE K 0 9'],
  'ZRANGE, miss': ['ZRANGE K 0 9'],
};

const MAX_P99_MS = 5;
const MAX_COPIES = 1.3;

const MARKER = 'a counted value';
const VALUE = MARKER.padEnd(100, '.');
/** Clients pause for up to this long between commands. */
const THINK_MS = 40;
/** Long enough for round-trip samples and elections before the commands, and for anti-entropy after them. */
const IDLE_MS = 12_000;
const BOUND_MS = 3_600_000;

/** Measures a cluster without faults, in which each node has one client that sends one command at a time. */
export function measureRegions(options: RegionLatencyOptions): RegionLatencyFigures {
  const { db, regions, repeats } = options;
  const nodes = nodesIn(options)!;
  checkRegions(nodes, options);
  const world = new VirtualWorld({ ...options, nodes, keyspaces: [db] });
  const figures = { latenciesMs: new Map(Object.keys(KINDS).map(kind => [kind, [] as number[]])), errors: [] };
  let crossings = 0;
  world.network.onSend = (from, to, message) => {
    if (regionAt(world.regions, from) !== regionAt(world.regions, to))
      crossings += message.toString('latin1').split(MARKER).length - 1;
  };
  world.startBootstrapMembers();
  world.passUntil(() => world.machines.isSettled(), BOUND_MS);
  world.advance(IDLE_MS);
  const { resends } = world.machines.counters();
  const clients = world.machines.running().map(process => new TimingClient(world, process, options, figures));
  const tookMs = world.passUntil(() => clients.every(({ isDone }) => isDone), BOUND_MS);
  assert(tookMs !== undefined, `Cannot measure regions: ${world.violation?.what ?? 'a command got no reply'}`);
  world.advance(IDLE_MS);
  for (const each of figures.latenciesMs.values()) each.sort((a, b) => a - b);
  const values = nodes * repeats * Object.values(KINDS).filter(commands => commands.join().includes('*')).length;
  const copies = crossings / (values * (regions.length - 1));
  return { ...figures, resends: world.machines.counters().resends - resends, copies };
}

/** Describes the first target that a local level has missed; undefined if it has met all. */
export function missedTarget({ latenciesMs, errors, resends, copies }: RegionLatencyFigures): string | undefined {
  for (const [kind, each] of latenciesMs) {
    const p99 = quantile(each, 0.99);
    if (p99 >= MAX_P99_MS) return `${kind} has a p99 latency of ${Math.round(p99)} ms`;
  }
  if (errors.length > 0) return `${errors.length} commands failed, such as ${errors[0]}`;
  if (resends > 0) return `${resends} messages were sent again`;
  return copies >= 1 && copies <= MAX_COPIES
    ? undefined
    : `${copies.toFixed(2)} copies of a value crossed to each remote region`;
}

/** A command, and the kind under which its latency is recorded. */
interface Step {
  readonly args: readonly string[];
  readonly kind?: string | undefined;
}

/** Starts sending when it is constructed. */
class TimingClient {
  isDone = false;

  constructor(
    world: VirtualWorld,
    process: SimProcess,
    options: RegionLatencyOptions,
    { latenciesMs, errors }: { readonly latenciesMs: ReadonlyMap<string, number[]>; readonly errors: string[] },
  ) {
    const { time, random } = world;
    const steps = stepsOf(process.name, options);
    let inFlight: Step & { readonly sentMs: number };
    const sendNext = (): void => {
      const { value: step } = steps.next();
      this.isDone = step === undefined;
      if (step === undefined) return;
      inFlight = { ...step, sentMs: time.nowMs };
      process.enter(() => link.connection!.request(step.args.map(arg => Buffer.from(arg))));
    };
    const link = connect(process, (reply: SimulatedReply | Error) => {
      const { args, kind, sentMs } = inFlight;
      if (reply instanceof Error) errors.push(`${args[0]} ${args[1]}: ${reply.message}`);
      if (kind !== undefined) latenciesMs.get(kind)!.push(time.nowMs - sentMs);
      time.in(THINK_MS * randomFraction(random), sendNext);
    });
    sendNext();
  }
}

function* stepsOf(client: string, { level, repeats }: RegionLatencyOptions): Generator<Step, undefined> {
  if (level !== undefined) yield { args: ['COTERIE', 'CONSISTENCY', 'READ', level, 'WRITE', level] };
  let keys = 0;
  for (let round = 0; round < repeats; round++) {
    for (const [kind, commands] of Object.entries(KINDS)) {
      const key = `${client}:${++keys}`;
      for (const [i, command] of commands.entries()) {
        const args = command.split(' ').map(arg => (arg === 'K' ? key : arg === '*' ? VALUE : arg));
        yield { args, kind: i === commands.length - 1 ? kind : undefined };
      }
    }
  }
}
