import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { onStopSignals } from '../../io/process/signals.ts';
import { totalLength } from '../../lib/sum.ts';
import { restoreExpiries, type Send, setsExpiry } from '../aof/postponed-expiry.ts';
import { restoreFieldExpiries, setsFieldExpiry } from '../aof/postponed-fields.ts';
import type { Request } from '../redis-client/resp-client.ts';
import { batchesOf } from '../value-parts.ts';
import type { Applier } from './applier.ts';
import type { Checkpoint } from './checkpoint.ts';
import type { ClusterConnection } from './cluster-connection.ts';
import { reportStatus } from './follow-status.ts';
import { logTo } from './follow-target.ts';
import type { Follower } from './follower.ts';

const PAUSED = 'paused: run the same command to resume, or import --finish to end the import here';
const NO_EXPIRY = 'the imported keys do not expire until the import has ended';
const REPORT_MS = 5_000;

interface Source {
  readonly follower: Follower;
  readonly applier: Applier;
  /** Precedes its status lines. */
  readonly label: string;
}

/**
 * Follows the sources until Ctrl-C, and calls `finish` once they are idle.
 *
 * @throws Failure, also if another signal pauses the import.
 */
export async function followUntilCutOver(
  sources: readonly Source[],
  name: string,
  shell: Shell,
  finish: () => Promise<void>,
): Promise<void> {
  let isCuttingOver = false;
  const paused = Promise.withResolvers<never>();
  const pause = (): void => paused.reject(new Failure(1, PAUSED));
  const stop = (): void => {
    for (const { follower } of sources) follower.stop();
  };
  onStopSignals(signal => {
    if (signal !== 'SIGINT') return pause();
    isCuttingOver = true;
    logTo(shell)(`cutting over as soon as ${name} is idle; press Ctrl-C again to pause instead`);
    void untilIdle(sources).then(stop);
  }, pause);
  const reports = sources.map(({ follower, applier, label }) =>
    reportStatus(
      follower,
      applier,
      () => isCuttingOver,
      line => shell.out(`${label}${line}\n`),
    ),
  );
  try {
    await Promise.race([Promise.all(sources.map(({ follower }) => follower.run())), paused.promise]);
  } catch (error) {
    const isPostponed = sources.some(
      ({ applier: { checkpoint } }) => checkpoint.hasExpiries || checkpoint.hasFieldExpiries,
    );
    throw error instanceof Failure && isPostponed ? new Failure(error.status, ...error.lines, NO_EXPIRY) : error;
  } finally {
    for (const stopReports of reports) stopReports();
    stop();
  }
  await Promise.race([finish(), paused.promise]);
}

/** A source may get writes or lose its connection while another is still busy, so all must be idle in one round. */
async function untilIdle(sources: readonly Source[]): Promise<void> {
  for (;;) {
    const checks = await Promise.all(sources.map(({ follower }) => follower.checkIdle()));
    if (checks.every(isStillIdle => isStillIdle())) return;
  }
}

/**
 * Restores the expiry times that an import has postponed.
 *
 * @param writeFenced leaves no copy of its requests in flight. An old expiry time that ran after the cut-over would
 * delete what a client has written since.
 */
export async function restorePostponed(
  { databases, hasExpiries, hasFieldExpiries }: Checkpoint,
  cluster: ClusterConnection,
  writeFenced: (db: number, requests: readonly Request[]) => Promise<void>,
  shell: Shell,
): Promise<void> {
  const sendIn =
    (db: number): Send =>
    async requests => {
      if (!setsExpiry(requests[0]!) && !setsFieldExpiry(requests[0]!)) return cluster.repeatIn(db, requests);
      for (const batch of batchesOf(requests, totalLength)) await writeFenced(db, batch);
      return [];
    };
  let keys = 0;
  const timer = setInterval(() => logTo(shell)(`restoring expiry times: ${keys} keys`), REPORT_MS).unref();
  for (const [, db] of hasExpiries ? databases : []) await restoreExpiries(sendIn(db), count => (keys += count));
  for (const [, db] of hasFieldExpiries ? databases : []) await restoreFieldExpiries(sendIn(db));
  clearInterval(timer);
}
