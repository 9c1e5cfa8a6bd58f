/*
 * Compares the CPU time per command of several builds on a noisy machine.
 *
 * The builds and their clients share one CPU, and get equal numbers of commands in turns of some milliseconds. So
 * whatever slows the machine slows all alike, and cancels out of their ratio. What remains is the luck of the JIT
 * compiler, which differs between processes. So each round has new ones, and the rounds give the standard error.
 */
import { execFileSync } from 'node:child_process';
import { type Contestant, command } from './contestant.ts';
import { type Commands, PipelineClients, sendCommands } from './pipeline-clients.ts';
import { threadSeconds } from './proc.ts';
import type { ServerProcess } from './server-process.ts';

const CONNECTIONS = 50;
/** For each connection. */
const PIPELINES_PER_TURN = 10;
const FILL_PIPELINE = 16;

/** Clients that stay connected between their turns. */
export interface Clients {
  run(operations: number): Promise<void>;
  close(): void | Promise<void>;
}

/** What clients send to the first server of each build. */
export interface PairedLoad {
  readonly operationsPerTurn: number;
  /** Prolongs the warm-up and the measurement on a slow machine: V8 optimizes after numbers of calls, not after a time. */
  readonly minOperations?: number;
  connect(server: Pick<ServerProcess, 'port' | 'password'>): Promise<Clients>;
}

export interface CommandSet {
  /** Sent once, before the warm-up. */
  readonly fill?: Commands | undefined;
  readonly commands: Commands;
}

export function commandLoad(
  { fill, commands }: CommandSet,
  { db = 0, pipeline = 1, connections = CONNECTIONS }: { db?: number; pipeline?: number; connections?: number },
): PairedLoad {
  return {
    operationsPerTurn: connections * PIPELINES_PER_TURN * pipeline,
    async connect({ port, password }) {
      const options = { port, password, db, pipeline, connections };
      if (fill !== undefined) await sendCommands({ ...options, pipeline: Math.min(FILL_PIPELINE, fill.count) }, fill);
      return PipelineClients.connect(options, commands);
    },
  };
}

export interface PairedLength {
  readonly rounds: number;
  /** Of a load's warm-up in each round, and again of its measurement. */
  readonly seconds: number;
}

/** Microseconds per operation, over all servers of a build. */
export interface Cost {
  readonly allThreads: number;
  readonly mainThreads: number;
}

/** For each build, its cost in each round. */
export type PairedCosts = readonly (readonly Cost[])[];

type Builds = readonly (() => Promise<Contestant>)[];

interface Side {
  readonly contestant: Contestant;
  readonly clients: Clients;
}

export async function measurePaired(builds: Builds, load: PairedLoad, length: PairedLength): Promise<PairedCosts> {
  return (await measureSeries(builds, [load], length))[0]!;
}

/** Like `measurePaired`, for loads that follow each other on the same processes. @param progressed gets a load's index. */
export async function measureSeries(
  builds: Builds,
  loads: readonly PairedLoad[],
  { rounds, seconds }: PairedLength,
  progressed: (load: number) => void = () => {},
): Promise<readonly PairedCosts[]> {
  const costs = loads.map(() => builds.map((): Cost[] => []));
  await onOneCpu(async () => {
    for (let round = 0; round < rounds; round++) {
      const inOrder = <T>(items: readonly T[]): readonly T[] => (round % 2 === 0 ? items : items.toReversed());
      const contestants: Contestant[] = [];
      for (const start of inOrder(builds)) contestants.push(await start());
      for (const [i, load] of loads.entries()) {
        if (i > 0) for (const { servers } of contestants) await command(servers[0]!, 'FLUSHALL');
        const measured = inOrder(await measureLoad(contestants, load, seconds));
        for (const [build, cost] of measured.entries()) costs[i]![build]!.push(cost);
        progressed(i);
      }
      await Promise.all(contestants.flatMap(({ servers }) => servers.map(server => server.kill())));
    }
  });
  return costs;
}

async function measureLoad(
  contestants: readonly Contestant[],
  load: PairedLoad,
  seconds: number,
): Promise<readonly Cost[]> {
  const sides: Side[] = [];
  for (const contestant of contestants) sides.push({ contestant, clients: await load.connect(contestant.servers[0]!) });
  await takeTurns(sides, load, seconds);
  const before = sides.map(cpuOf);
  const operations = await takeTurns(sides, load, seconds);
  const costs = sides.map(cpuOf).map((after, i) => ({
    allThreads: (after.allThreads - before[i]!.allThreads) / operations,
    mainThreads: (after.mainThreads - before[i]!.mainThreads) / operations,
  }));
  for (const side of sides) {
    signal(side, 'SIGCONT');
    await side.clients.close();
  }
  return costs;
}

function signal({ contestant }: Side, name: NodeJS.Signals): void {
  process.kill(contestant.pids[0]!, name);
}

/**
 * A single server is stopped outside of its turns, so that its timers run only for as long as its load. The nodes of a
 * cluster would take that for a stall and hand over their slots, so clusters take their turns at once.
 *
 * @returns the number of operations that each side has run.
 */
async function takeTurns(sides: readonly Side[], load: PairedLoad, seconds: number): Promise<number> {
  const { operationsPerTurn: perTurn, minOperations = 0 } = load;
  const areClusters = sides.some(({ contestant }) => contestant.servers.length > 1);
  const endMs = performance.now() + 1_000 * seconds;
  let operations = 0;
  for (; performance.now() < endMs || operations < minOperations; operations += perTurn) {
    if (areClusters) await Promise.all(sides.map(({ clients }) => clients.run(perTurn)));
    else
      for (const side of sides) {
        signal(side, 'SIGCONT');
        await side.clients.run(perTurn);
        signal(side, 'SIGSTOP');
      }
  }
  // Replication that follows the replies belongs to these operations.
  if (areClusters) await Promise.all(sides.map(({ contestant }) => contestant.rest()));
  return operations;
}

/** Microseconds so far. */
function cpuOf({ contestant }: Side): Cost {
  const threads = contestant.pids.map(threadSeconds);
  return {
    allThreads: 1e6 * threads.reduce((sum, { main, v8, disk }) => sum + main + v8 + disk, 0),
    mainThreads: 1e6 * threads.reduce((sum, { main }) => sum + main, 0),
  };
}

/**
 * Pins this process, and so the servers that it starts, to the last of its CPUs. Without `SCHED_BATCH` a server would
 * preempt its clients at each request, and never read several at once.
 */
async function onOneCpu(action: () => Promise<void>): Promise<void> {
  const pid = String(process.pid);
  const schedule = (policy: string, cpus: string): void => {
    execFileSync('chrt', ['--all-tasks', policy, '--pid', '0', pid]);
    execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', cpus, pid]);
  };
  const allowed = /[\d,-]+$/.exec(String(execFileSync('taskset', ['--cpu-list', '--pid', pid])).trim())![0];
  schedule('--batch', /\d+$/.exec(allowed)![0]);
  await action().finally(() => schedule('--other', allowed));
}
