import type { CommandContext } from '../../commands/core/context.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { redact } from '../../commands/syntax/redaction.ts';
import type { QueuedTransaction } from '../../commands/transactions/multi-exec.ts';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { CommandLatency } from '../connection/command-latencies.ts';
import type { ReplyTimer } from '../connection/reply-queue.ts';
import type { SessionEnvironment } from './session-environment.ts';

interface RecordedSession {
  readonly connection: ClientConnection;
  readonly context: Pick<CommandContext, 'args' | 'isInExec'>;
}

const NONE: Pick<QueuedTransaction, 'commands' | 'resolved'> = { commands: [], resolved: [] };

/** Reports a connection's commands to the statistics, `SLOWLOG`, `MONITOR`, client tracking and the log. */
export class CommandRecorder implements ReplyTimer {
  latency: CommandLatency | undefined;
  /** Whether a command has thrown. Its operations may then be counted as in flight forever. */
  hasFailed = false;
  readonly environment: SessionEnvironment;
  readonly #session: RecordedSession;

  constructor(environment: SessionEnvironment, session: RecordedSession) {
    this.environment = environment;
    this.#session = session;
  }

  get args(): readonly Buffer[] {
    return this.#session.context.args;
  }

  rejected(command: RegisteredCommand): void {
    this.environment.latencies.of(this.#session.connection.db, command).rejectedCalls++;
  }

  started(command: RegisteredCommand, args: readonly Buffer[]): void {
    const { connection } = this.#session;
    const { accessTimes, counters, monitors } = this.environment;
    const { transaction, noTouch } = connection;
    counters.totalCommandsProcessed++;
    connection.lastCommand = command.fullName;
    accessTimes.record(command, args, noTouch);
    if (transaction === undefined && !monitors.isOn && connection.tracking === undefined) return;
    // The replicas of a strong keyspace execute a transaction's commands together, at its EXEC.
    const { commands, resolved } = command.isExec && transaction?.isAborted === false ? transaction : NONE;
    if (monitors.isOn && !this.#session.context.isInExec) {
      for (const [i, call] of commands.entries()) monitors.show(connection.db, connection.address, resolved[i]!, call);
      monitors.show(connection.db, connection.address, command, args);
    }
    if (!transaction?.isAtomic) return this.track(command, args);
    for (let i = 0; i < commands.length; i++) {
      accessTimes.record(resolved[i]!, commands[i]!, noTouch);
      this.track(resolved[i]!, commands[i]!);
    }
  }

  /** Like `started`, for a queued command that an owner of its slot runs. `MONITOR` has shown it with its `EXEC`. */
  ranInTransaction(command: RegisteredCommand, args: readonly Buffer[]): void {
    const { connection } = this.#session;
    const { accessTimes, counters, latencies } = this.environment;
    const latency = latencies.of(connection.selected.firstDb, command);
    latency.add(latency.sampleMs);
    counters.totalCommandsProcessed++;
    accessTimes.record(command, args, connection.noTouch);
    this.track(command, args);
  }

  /** Subscribes a client that tracks keys to those that the command reads. */
  track(command: RegisteredCommand, args: readonly Buffer[]): void {
    const { connection } = this.#session;
    if (connection.tracking !== undefined) this.environment.tracking.clients.willRun(connection, command, args);
  }

  /** Records a completed command's latency, also in `SLOWLOG` if it was slow. */
  answered(args: readonly Buffer[], latency: CommandLatency, ms: number, replyBytes: number): void {
    const { clock, hotKeys, slowLog, spikes } = this.environment;
    const { command } = latency;
    latency.add(ms);
    if (hotKeys.isActive) hotKeys.record(this.#session.connection.db, command, args, ms, replyBytes);
    if (spikes.thresholdMs > 0) spikes.add(command.has('fast') ? 'fast-command' : 'command', ms, clock.wallMs());
    // An EXEC's commands are logged instead of it, except in a strong keyspace, which runs them as one.
    if (slowLog.isSlow(ms) && (!command.has('skip_slowlog') || this.#session.connection.selected.strong !== undefined))
      slowLog.add(redact(command.fullName, args), ms, clock.wallMs(), this.#session.connection);
  }

  /** Handles a command that threw. The session's state is unknown, so the error is its last reply. */
  failed(args: readonly Buffer[], error: unknown): string {
    this.hasFailed = true;
    this.#session.connection.closeAfterReply();
    return this.environment.failures.report(args, error);
  }
}
