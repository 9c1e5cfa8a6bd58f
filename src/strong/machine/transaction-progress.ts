import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { DEL_IF_FAILED } from '../../commands/coterie/del-if-failed.ts';
import type { Request } from '../../engine-host/strong-request.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { markPartial } from '../../protocol/resp/partial-errors.ts';
import { OUT_OF_MEMORY } from '../../storage/operations/outcome.ts';
import { DiskQuotaError } from '../../types/dataset/disk-quota.ts';
import { type CommandRunner, isQuery } from './command-runner.ts';

const SKIPPED_FOR_MEMORY = 'OOM skipped, because an earlier command of the transaction needed too much working memory';
const SKIPPED_FOR_DISK = 'MISCONF skipped, because an earlier command of the transaction needed too much disk space';

/** What the commands of a transaction so far mean for the rest of it. Its reply starts with the constructor's call. */
export class TransactionProgress {
  readonly #runner: CommandRunner;
  readonly #isRead: boolean;
  readonly #replyStart: number;
  readonly #versionAtStart: number;
  /** Whether the transaction began with memory full, and has not written yet. See `CommandRunner.checkMemory`. */
  #isUndecided: boolean;
  #hasChangedLibraries = false;
  #lastRefusal: unknown;
  /** Redis would have run a refused command. Later writes may rely on it, as a DEL does on the LRANGE before it. */
  #skipError: string | undefined;

  constructor(runner: CommandRunner, { isRead }: Request, isMemoryFull: boolean) {
    this.#runner = runner;
    this.#isRead = isRead;
    this.#replyStart = runner.reply.byteLength;
    this.#versionAtStart = runner.shared.version;
    this.#isUndecided = isMemoryFull;
  }

  /** Call this before each command. @returns its error, if it must not run. */
  beginCommand(command: RegisteredCommand | undefined): string | undefined {
    this.#lastRefusal = this.#runner.executor.lastRefusal;
    return command?.isWrite && command.definition !== DEL_IF_FAILED ? this.#skipError : undefined;
  }

  /** @param replyStart the offset of the command's reply. @returns false if it has rejected the whole transaction. */
  endCommand(command: RegisteredCommand | undefined, replyStart: number): boolean {
    const { reply, execution, shared } = this.#runner;
    const isError = reply.isErrorAt(replyStart);
    this.#hasChangedLibraries ||= command?.isOnScripts === true && command.has('write') && !isError;
    const hasChanged = shared.version !== this.#versionAtStart || this.#hasChangedLibraries;
    if (isError) this.#failed(command, replyStart, hasChanged);
    if (command !== undefined) this.#runner.replied(command, reply.byteLength - replyStart);
    if (!this.#isUndecided) return true;
    if (hasChanged || command?.isPublication) {
      this.#isUndecided = false;
      execution.ignoreMemoryLimit();
    } else if (isError && command?.isOnScripts && execution.calls.wasRefusedMemory) {
      reply.truncate(this.#replyStart);
      reply.error(OUT_OF_MEMORY.error);
      return false;
    }
    return true;
  }

  #failed(command: RegisteredCommand | undefined, replyStart: number, hasChanged: boolean): void {
    const { reply, mode, executor, request } = this.#runner;
    const isOfQuery = command !== undefined && isQuery(command);
    // Client libraries raise the first error as that of the whole transaction. Writes go on after a query's error.
    if (!this.#isRead && mode.version >= SINCE.partialErrors && (hasChanged || isOfQuery))
      markPartial(reply, replyStart);
    if (command !== undefined && !isOfQuery && executor.lastRefusal !== this.#lastRefusal)
      this.#skipError ??= executor.lastRefusal instanceof DiskQuotaError ? SKIPPED_FOR_DISK : SKIPPED_FOR_MEMORY;
    // The other errors of reads may differ between replicas.
    if (command?.isReplicable && !command.isPureRead) request.hasFailedWrite = true;
  }
}
