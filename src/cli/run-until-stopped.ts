import { flushCompileCache } from 'node:module';
import type { Config } from '../config/config.ts';
import { collectDeadBuffers } from '../io/process/dead-buffers.ts';
import { Failure } from '../io/process/failure.ts';
import { releaseMemoryWhenIdle } from '../io/process/idle-memory.ts';
import { releaseMemoryUnderPressure } from '../io/process/memory-pressure.ts';
import { CAN_EXEC, optimizeEarly, restartProcess, tuneV8 } from '../io/process/process-tuning.ts';
import { onStopSignals } from '../io/process/signals.ts';
import { DataDirError } from '../io/startup/data-dir.ts';
import { openNode, stopNode } from '../io/startup/open-node.ts';
import type { RedisFilePorts, RunningNode } from '../io/startup/run-node.ts';
import type { Log } from '../lib/ports/log.ts';
import { sum } from '../lib/sum.ts';
import { explainListenError } from './local-cluster/ports.ts';

export interface RunOptions {
  readonly redisFiles?: RedisFilePorts;
  readonly ignoredSignals: readonly NodeJS.Signals[];
  /** Whether the node stops when the IPC channel to the parent process closes. */
  readonly endsWithParent?: boolean;
  /**
   * Called once the ports are open. If it fails, the node stops.
   *
   * @param signal aborted when the node begins to stop.
   */
  whenListening(node: RunningNode, signal: AbortSignal): Promise<void> | void;
}

/** Runs the node of this process until a signal or `SHUTDOWN`. @throws Failure if it cannot start or continue. */
export async function runUntilStopped(config: Config, log: Log, options: RunOptions): Promise<void> {
  const started = openNode(config, log, options.redisFiles);
  let running: RunningNode | undefined;
  const stopping = new AbortController();
  const stopped = Promise.withResolvers<undefined>();
  /** `stopped` resolves once the node has drained its commands, or the shutdown has timed out. */
  const stop = (reason: string): void => {
    if (stopping.signal.aborted) return;
    stopping.abort();
    log.info('stopping', { reason });
    stopNode(started, running?.config() ?? config, log).then(() => stopped.resolve(undefined));
  };
  const forceStop = (signal: string): void => {
    log.warn('exiting immediately after a second stop signal', { signal });
    process.exit(1);
  };
  const stopAfterSave = (signal: string, refuse: () => void): void => {
    if (running?.core.saves === undefined || stopping.signal.aborted) return stop(signal);
    running.core.saves.prepareSignal(signal === 'SIGINT' ? 'sigint' : 'sigterm', mayStop => {
      if (mayStop || stopping.signal.aborted) return stop(signal);
      log.error('not stopping, because the save has failed: correct that, or run SHUTDOWN NOSAVE', { signal });
      refuse();
    });
  };
  onStopSignals(stopAfterSave, forceStop, options.ignoredSignals);
  if (options.endsWithParent) process.once('disconnect', () => stop('the parent process has exited'));

  // Before the start, which may replay large requests.
  releaseMemoryUnderPressure();
  collectDeadBuffers();
  // A stop request may arrive while the node still waits for its disk.
  running = await Promise.race([started, stopped.promise]).catch((error: unknown) => {
    throw error instanceof DataDirError ? new Failure(1, error.message).causedBy(error) : explainListenError(error);
  });
  if (running === undefined) return;
  // Node.js does it at exit: too late for the other nodes of a local cluster, and never after a crash.
  flushCompileCache();
  const { clients, server } = running.core;
  tuneV8();
  releaseMemoryWhenIdle(
    () => clients.counters.totalNetInputBytes + clients.counters.totalNetOutputBytes,
    () => sum(server.keyspaces().map(({ reservedBytes }) => reservedBytes)),
  );
  running.shutdownRequested.then(() => stop('SHUTDOWN'));
  let failure: unknown;
  Promise.resolve(options.whenListening(running, stopping.signal)).then(
    () => {
      if (server.keyspaces().every(({ policy }) => policy === 'strong')) optimizeEarly();
    },
    (error: unknown) => {
      if (!stopping.signal.aborted) failure = error;
      stop('the start has failed');
    },
  );
  exitDespiteThread(() => running.mayHaveBlockedThread);
  const reason = await Promise.race([stopped.promise, running.turnedAway]);
  // A configuration on standard input cannot be read again.
  if (
    reason !== undefined &&
    running.core.storage?.needsRebuild &&
    !running.closeFailure &&
    !process.argv.includes('-')
  ) {
    log.error('restarting', { reason });
    restartProcess();
  }
  if (reason !== undefined) throw new Failure(1, reason);
  if (failure !== undefined) throw failure;
  if (running.closeFailure !== undefined)
    throw new Failure(1, `the last changes are not on disk: ${running.closeFailure}`);
}

/**
 * Node.js joins its threads at an exit, so one that hangs in a system call would keep the process alive. `execve` ends
 * them, and unlike a signal keeps the status and works in PID 1. Exit listeners that are added later do not run then.
 */
function exitDespiteThread(mayBeBlocked: () => boolean): void {
  if (!CAN_EXEC) return;
  process.on('exit', status => {
    if (mayBeBlocked())
      process.execve?.(process.execPath, [process.execPath, '-e', `process.exit(${status})`], {
        ...process.env,
        NODE_OPTIONS: '',
      });
  });
}
