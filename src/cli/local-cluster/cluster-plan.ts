import type { SettingName } from '../../config/schema.ts';
import { Failure } from '../../io/process/failure.ts';
import { assertFree } from './ports.ts';

export const HOST = '127.0.0.1';
export const MAX_NODES = 100;
/** An idle member takes about 5 % of a CPU. With much less, it misses probes and is declared dead. */
export const NODES_PER_CPU = 20;
/** A key has at most 15 replicas, and by default 3 in each region. */
export const MAX_REGIONS = 5;
export const NODES_PER_REGION = 3;
const BUS_PORT_OFFSET = 10_000;
const CONSOLE_PORT_OFFSET = 1000;
const MAX_PORT = 65_535;

/** Settings that differ between the nodes of `coterie cluster`. */
export const PER_NODE_SETTINGS = [
  'name',
  'bind',
  'port',
  'tls-port',
  'http-port',
  'sentinel-port',
  'replica-ports',
  'bus-bind',
  'bus-port',
  'announce-host',
  'announce-port',
  'announce-bus-host',
  'announce-bus-port',
  'join',
  'expect-nodes',
  'replace',
  'leave-on-shutdown',
] as const satisfies readonly SettingName[];

type PerNodeSetting = (typeof PER_NODE_SETTINGS)[number];

/** The flags of one node. */
export type NodePlan = Readonly<
  Record<Exclude<PerNodeSetting, 'replace' | 'replica-ports' | 'http-port' | 'sentinel-port'>, string>
> & {
  readonly 'sentinel-port'?: string;
  readonly 'http-port'?: string;
  readonly region?: string;
};

/** The options of `coterie cluster`. The ports are those of the first node. */
export interface PlanOptions {
  readonly nodes?: string | undefined;
  readonly regions?: string | undefined;
  readonly port: string;
  readonly tlsPort?: string | undefined;
  readonly httpPort?: string | undefined;
  readonly sentinelPort?: string | undefined;
}

/** Validates the options, and returns the settings of each node. @throws Failure with status 2 */
export function planNodes(options: PlanOptions): NodePlan[] {
  const regions = countOf('--regions', options.regions ?? '1', MAX_REGIONS);
  const count = countOf('--nodes', options.nodes ?? `${NODES_PER_REGION * regions}`, MAX_NODES);
  if (count < regions)
    throw new Failure(
      2,
      `--nodes: "${count}" is too few for ${regions} regions; expected at least ${regions} in total`,
    );
  const { port, tlsPort = 'none', httpPort = 'none', sentinelPort = 'none' } = options;
  const hasOnlyTls = port === 'none' && tlsPort !== 'none';
  const belowBus = MAX_PORT - BUS_PORT_OFFSET;
  const plain = hasOnlyTls ? undefined : portsFrom('--port', port, count, belowBus);
  const tls = tlsPort === 'none' ? undefined : portsFrom('--tls-port', tlsPort, count, plain ? MAX_PORT : belowBus);
  const http = httpPort === 'none' ? undefined : portsFrom('--http-port', httpPort, count, MAX_PORT);
  const sentinel = sentinelPort === 'none' ? undefined : portsFrom('--sentinel-port', sentinelPort, count, MAX_PORT);
  const bus = (plain ?? tls)!.map(each => each + BUS_PORT_OFFSET);
  rejectOverlaps([plain, tls?.[0] === plain?.[0] ? undefined : tls, http, sentinel, bus]);
  const join = bus.map(each => `${HOST}:${each}`).join(',');
  return bus.map((busPort, index) => ({
    name: `n${index + 1}`,
    ...(regions > 1 && { region: `r${1 + Math.floor((index * regions) / count)}` }),
    bind: HOST,
    port: String(plain?.[index] ?? 'none'),
    'tls-port': String(tls?.[index] ?? 'none'),
    ...(http && { 'http-port': String(http[index]) }),
    ...(sentinel && { 'sentinel-port': String(sentinel[index]) }),
    'bus-bind': HOST,
    'bus-port': String(busPort),
    'announce-host': HOST,
    'announce-port': String((tls ?? plain)![index]),
    'announce-bus-host': HOST,
    'announce-bus-port': String(busPort),
    join,
    'expect-nodes': String(count),
    // All nodes stop together, so there is no node to hand the data off to.
    'leave-on-shutdown': 'no',
  }));
}

/** Gives each node a console on its client port + 1000, or on any free port (0) if that one is taken. */
export function withConsoles(plans: readonly NodePlan[]): Promise<NodePlan[]> {
  const planned = new Set(plans.flatMap(portsOf));
  return Promise.all(
    plans.map(async plan => {
      const port = portsOf(plan)[0]! + CONSOLE_PORT_OFFSET;
      const isFree =
        !planned.has(port) &&
        (await assertFree({ host: HOST, port }).then(
          () => true,
          () => false,
        ));
      return { ...plan, 'http-port': String(isFree ? port : 0) };
    }),
  );
}

/** The ports on which this node listens, the client port first. */
export function portsOf(plan: NodePlan): number[] {
  return [plan.port, plan['tls-port'], plan['http-port'], plan['sentinel-port'], plan['bus-port']]
    .map(Number)
    .filter(Number.isInteger);
}

function countOf(option: string, text: string, max: number): number {
  const count = /^\d{1,3}$/.test(text) ? Number(text) : 0;
  if (count < 1 || count > max)
    throw new Failure(2, `${option}: "${text}" is not allowed; expected a whole number from 1 to ${max}`);
  return count;
}

/** `count` consecutive ports, none above `maxPort`. */
function portsFrom(option: string, firstText: string, count: number, maxPort: number): number[] {
  const highest = maxPort - count + 1;
  const first = /^\d{1,5}$/.test(firstText) ? Number(firstText) : 0;
  if (first < 1 || first > highest) {
    throw new Failure(2, `${option}: "${firstText}" is not allowed; expected a port from 1 to ${highest}`);
  }
  return Array.from({ length: count }, (_, index) => first + index);
}

function rejectOverlaps(portRanges: readonly (readonly number[] | undefined)[]): void {
  const duplicate = portRanges.flatMap(range => range ?? []).find((port, index, all) => all.indexOf(port) !== index);
  if (duplicate === undefined) return;
  throw new Failure(
    2,
    `port ${duplicate} would be used twice; expected --port, --tls-port and --http-port further apart`,
  );
}

/** Undefined if the machine has enough CPUs for the nodes. */
export function cpuWarning(nodes: number, cpus: number): string | undefined {
  const needed = Math.ceil(nodes / NODES_PER_CPU);
  if (needed <= cpus) return undefined;
  return `${nodes} nodes need ${needed} CPUs and this machine has ${cpus}, so they may never become ready: use --nodes ${cpus * NODES_PER_CPU} or fewer`;
}
