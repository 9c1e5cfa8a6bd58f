import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RedisProcess } from '../../commands/redis-process.ts';
import { Cluster, type Layout } from '../cluster.ts';
import { Rng } from '../rng.ts';
import { Finding, Watchdog } from '../watchdog.ts';
import { backlog } from './backlog.ts';
import { bursts } from './bursts.ts';
import { catchUp } from './catch-up.ts';
import { fullCache } from './full-cache.ts';
import { fullMemory } from './full-memory.ts';
import type { Scenario, Server, Sizes } from './scenario.ts';
import { coterieServer, redisServer } from './servers.ts';

export const SCENARIOS = {
  'full-memory': fullMemory,
  'full-cache': fullCache,
  bursts,
  backlog,
  'catch-up': catchUp,
} as const satisfies Record<string, Scenario>;

export type ScenarioName = keyof typeof SCENARIOS;

export interface ComparisonOptions extends Layout {
  /** The path of the executable under test. */
  readonly program: string;
  readonly seed: number;
  readonly sizes: Sizes;
  readonly requestTimeout: string;
  /** Ends the comparison early. */
  readonly signal?: AbortSignal;
}

export interface Comparison {
  /** A line for each observation in which Coterie differs from Redis, and for a failure that ended its run. */
  readonly findings: readonly string[];
  /** A line for each figure, with the values of both. */
  readonly figures: readonly string[];
  /** The number of observations that were compared. */
  readonly compared: number;
}

/** A catch-up of gigabytes is a single wait. */
const DEADLINE_MS = 600_000;

/** What a scenario has recorded on one server. */
class Results {
  readonly observations = new Map<string, unknown>();
  readonly figures = new Map<string, number>();
  readonly failedChecks: string[] = [];
}

/** Runs a scenario on a new Redis and then on a new cluster. The nodes' logs are kept if there is a finding. */
export async function compare(name: ScenarioName, options: ComparisonOptions): Promise<Comparison> {
  const { seed, sizes, hasDisks, requestTimeout, signal } = options;
  const watchdog = new Watchdog(DEADLINE_MS);
  const interrupt = (): void => watchdog.fail(signal!.reason);
  signal?.addEventListener('abort', interrupt);
  const play = async (server: Server, { observations, figures, failedChecks }: Results): Promise<void> =>
    SCENARIOS[name]({
      server,
      sizes,
      watchdog,
      rng: new Rng(seed),
      observe: (what, value) => observations.set(what, value),
      check: (what, holds) => holds || failedChecks.push(`${what}: false`),
      measure: (what, value) => figures.set(what, value),
    });

  const [expected, actual] = [new Results(), new Results()];
  const findings: string[] = [];
  const directory = mkdtempSync(join(tmpdir(), `coterie-limits-${name}-`));
  const settings = ['--request-timeout', requestTimeout, '--redelivery-window', '2s'];
  const cluster = await Cluster.create({ ...options, directory, settings, hasVolumes: false }, watchdog);
  // A slow disk is the machine's fault. Errors that reach clients still count.
  for (const node of cluster.nodes) node.expectedErrors.push(/the disk does not answer/);
  const redis = await RedisProcess.start('--appendonly', hasDisks ? 'yes' : 'no', '--auto-aof-rewrite-percentage', '0');
  try {
    await Promise.race([play(redisServer(redis, watchdog), expected), watchdog.failed]);
    await redis.stop();
    await Promise.race([cluster.start().then(() => play(coterieServer(cluster), actual)), watchdog.failed]);
  } catch (error) {
    if (!(error instanceof Finding)) throw error;
    findings.push(...new Set([error, ...watchdog.findings].map(each => (each as Error).message)));
  } finally {
    signal?.removeEventListener('abort', interrupt);
    watchdog.stop();
    await Promise.all([cluster.stop(), redis.stop()]);
    for (const { name } of cluster.nodes) rmSync(join(directory, name), { recursive: true, force: true });
  }

  const lineOf = (what: string, coterie: unknown, reference: unknown) => `${what}: ${coterie} (Redis: ${reference})`;
  for (const [what, value] of actual.observations)
    if (value !== expected.observations.get(what)) findings.push(lineOf(what, value, expected.observations.get(what)));
  findings.push(...actual.failedChecks);
  if (findings.length === 0) rmSync(directory, { recursive: true });
  else findings.push(`Logs: ${directory}`);
  const figures = [...actual.figures].map(([what, value]) => lineOf(what, value, expected.figures.get(what)));
  return { findings, figures, compared: actual.observations.size };
}
