import { Worker } from 'node:worker_threads';
import { type SimulationOptions, type SimulationReport, simulate } from '../../sim/index.ts';

/** The report of one seed, and how long the run took. */
export interface TimedReport {
  readonly report: SimulationReport;
  readonly wallMs: number;
}

/** The worker's module ends in `.ts` in the sources and in `.js` after the build. */
const WORKER = new URL(`./simulate-worker${import.meta.url.slice(-3)}`, import.meta.url);

/** Runs a simulation and measures its time. @throws Error that names the seed if the simulator itself fails */
export function simulateTimed(options: SimulationOptions): TimedReport {
  const startMs = performance.now();
  try {
    const report = simulate(options);
    return { report, wallMs: performance.now() - startMs };
  } catch (cause) {
    throw new Error(`the simulator failed with seed ${options.seed}`, { cause });
  }
}

/**
 * Simulates `seeds` consecutive seeds, starting with `first.seed`, on `jobs` threads.
 *
 * @param onReport gets the reports in seed order, and returns whether to continue.
 */
export async function simulateSeeds(
  first: SimulationOptions,
  seeds: number,
  jobs: number,
  onReport: (each: TimedReport) => boolean,
): Promise<void> {
  const end = first.seed + seeds;
  let next = first.seed;
  let nextToReport = first.seed;
  /** Reports of seeds that finished before an earlier one, by seed. */
  const finished = new Map<number, TimedReport>();
  const workers = Array.from({ length: Math.min(jobs, seeds) }, () => new Worker(WORKER, { workerData: first }));
  const startNext = (worker: Worker): void => {
    if (next < end) worker.postMessage(next++);
  };
  const ended = new Promise<void>((resolve, reject) => {
    const receive = (each: TimedReport): void => {
      finished.set(each.report.options.seed, each);
      for (let report = finished.get(nextToReport); report !== undefined; report = finished.get(nextToReport)) {
        finished.delete(nextToReport++);
        if (onReport(report) && nextToReport < end) continue;
        for (const worker of workers) worker.removeAllListeners('message');
        return resolve();
      }
    };
    for (const worker of workers) {
      worker.on('error', reject);
      worker.on('message', (each: TimedReport) => {
        startNext(worker);
        receive(each);
      });
      startNext(worker);
    }
  });
  await ended.finally(() => Promise.all(workers.map(worker => worker.terminate())));
}
