/** A `.cpuprofile`, as V8's inspector defines it (Profiler.Profile). Times are in microseconds. */
export interface CpuProfile {
  readonly nodes: ReadonlyArray<{
    readonly id: number;
    readonly callFrame: { readonly functionName: string; readonly url: string; readonly lineNumber: number };
    readonly children?: readonly number[];
  }>;
  readonly endTime: number;
  /** The node on top of the stack at each sample. */
  readonly samples: readonly number[];
  /** The time between each sample and the previous one. */
  readonly timeDeltas: readonly number[];
  readonly startTime: number;
}

export interface FunctionTime {
  /** For example `pump src/io/client-port/client-socket.ts:104`. */
  readonly location: string;
  /** The share of the busy time in the function itself, from 0 to 1. */
  readonly self: number;
  /** The same, including the functions that it called. */
  readonly total: number;
}

/**
 * The functions in the last part of a profile, sorted by self time.
 *
 * @param lastUs the length of that part, which excludes startup and preloading.
 */
export function selfTimes(profile: CpuProfile, lastUs: number): { rows: FunctionTime[]; busyShare: number } {
  const byNode = timesFrom(profile, profile.endTime - lastUs);
  const locations = new Map(profile.nodes.map(node => [node.id, locationOf(node.callFrame)]));
  const children = new Map(profile.nodes.map(node => [node.id, node.children ?? []]));
  const self = new Map<string, number>();
  const total = new Map<string, number>();
  let [busy, idle] = [0, 0];
  for (const [id, us] of byNode) {
    const location = locations.get(id)!;
    if (location === '(idle)') idle += us;
    else {
      busy += us;
      add(self, location, us);
    }
  }
  // A recursive function counts once.
  const visit = (id: number, onStack: ReadonlySet<string>): number => {
    const location = locations.get(id)!;
    const below = onStack.has(location) ? onStack : new Set(onStack).add(location);
    let us = byNode.get(id) ?? 0;
    for (const child of children.get(id)!) us += visit(child, below);
    if (!onStack.has(location)) add(total, location, us);
    return us;
  };
  visit(profile.nodes[0]!.id, new Set());
  const rows = [...self].map(([location, us]) => ({
    location,
    self: us / busy,
    total: total.get(location)! / busy,
  }));
  return { rows: rows.sort((a, b) => b.self - a.self), busyShare: busy / (busy + idle) };
}

/** The stages of a command, each with the locations of its functions. The first match counts. */
const STAGE_LOCATIONS = {
  'Socket and kernel': /^\(program\)| node:(net|internal\/stream)|^write(Buffer|v|\w+String)$/,
  'Decoding and session': / src\/(io\/client-port|node\/sessions)\//,
  Disk: / src\/(io\/disk|node\/persistence|keyspaces\/(strong\/persistence|durability))/,
  Bus: / src\/(io\/bus|keyspaces\/wire)\//,
  'Data structures': / src\/(storage|types)\//,
  'Lua and its libraries': / src\/scripting\/(lua|compiled|scripts\/(redis-library|reply-to-lua|lua-to-reply))/,
  Executor: / src\/(scripting|commands\/(?!core|acl)|keyspaces\/strong\/state-machine)/,
  'Queue, encoding and Raft': / src\/(keyspaces|raft)/,
  'Garbage collection': /^\(garbage collector\)/,
  Other: /^\(root\)/,
} as const;

export const STAGES = Object.keys(STAGE_LOCATIONS);

/** Samples in which the thread mostly waits. */
const WAITING = /^(\(idle\)|fdatasync|fsync)$/;

/**
 * The share of each of `STAGES` in the busy time between two readings of the monotonic clock. A function of no stage,
 * such as a utility, counts towards the stage of its caller.
 */
export function stageShares(profile: CpuProfile, fromUs: number, toUs: number): number[] {
  const byNode = timesFrom(profile, fromUs, toUs);
  const nodes = new Map(profile.nodes.map(node => [node.id, node]));
  const times = STAGES.map(() => 0);
  const visit = (id: number, callerStage: number): void => {
    const { callFrame, children = [] } = nodes.get(id)!;
    const location = locationOf(callFrame);
    const ownStage = Object.values(STAGE_LOCATIONS).findIndex(pattern => pattern.test(location));
    const stage = ownStage < 0 ? callerStage : ownStage;
    if (!WAITING.test(location)) times[stage]! += byNode.get(id) ?? 0;
    for (const child of children) visit(child, stage);
  };
  visit(profile.nodes[0]!.id, STAGES.length - 1);
  const busy = times.reduce((a, b) => a + b);
  return times.map(us => us / busy);
}

function timesFrom(
  { samples, timeDeltas, startTime }: CpuProfile,
  fromUs: number,
  toUs = Infinity,
): Map<number, number> {
  const times = new Map<number, number>();
  let nowUs = startTime;
  for (const [index, id] of samples.entries()) {
    nowUs += timeDeltas[index]!;
    // A sample's time runs to the next one.
    if (nowUs >= fromUs && nowUs < toUs) times.set(id, (times.get(id) ?? 0) + (timeDeltas[index + 1] ?? 0));
  }
  return times;
}

function locationOf({ functionName, url, lineNumber }: CpuProfile['nodes'][number]['callFrame']): string {
  const name = functionName === '' ? '(anonymous)' : functionName;
  if (url === '') return name;
  const file = url.replace(/^file:\/\/.*?\/(src|node_modules)\//, '$1/');
  return `${name} ${file}:${lineNumber + 1}`;
}

function add(sums: Map<string, number>, key: string, value: number): void {
  sums.set(key, (sums.get(key) ?? 0) + value);
}
