import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { commandsOf, isOnScripts } from '../../commands/execution/command-lookup.ts';
import { isTransaction, type Request } from '../../engine-host/strong-request.ts';
import { NO_WORKING_LIMITS } from '../../lib/working-memory.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { ValueSize } from '../../types/dataset/dataset.ts';
import type { SharedState } from '../../types/dataset/shared-state.ts';
import { type CommandRunner, isQuery } from './command-runner.ts';
import { isShardSearch } from './search/shard-search.ts';

/** The reply bytes of one entry. */
const MAX_BYTES = 64 << 20;
/** The elements that the writes of one entry visit: about a tenth of a second. */
const MAX_ELEMENTS = 250_000;
/** The keys and values that one entry stores, from log version 5 on. The next entry's flush has to write them. */
const MAX_STORED_BYTES = 8 << 20;
/** Most reads of a large collection return a small part of it, so an entry has room for at least eight of them. */
const MAX_COLLECTION_SHARE = 1 / 8;
/** Any request may need all the working memory or disk quota, so those before it in the entry may use only this share. */
const WORKING_SHARE = 1 / 16;

/** Reads outside the log cannot pause, so a batch of them gets only this share of an entry's time. */
const LOCAL_SHARE = 0.1;

const RETURN_WHOLE_VALUES: ReadonlySet<string> = new Set([
  'get',
  'mget',
  'dump',
  'lcs',
  'hgetall',
  'hvals',
  'smembers',
]);

/**
 * Bounds the time and the reply memory of one log entry. Once the budget is spent, the entry's remaining requests do not
 * run, and their node proposes them again, in turn with its other clients.
 *
 * All replicas must stop at the same request. Only the replica that replies runs reads, so a read is charged by the
 * size of its keys, which all replicas know. Before log version 4 only scripts are charged.
 */
export class EntryBudget {
  readonly #runner: CommandRunner;
  readonly #shared: SharedState;
  #maxReplyBytes = 0;
  #maxStoredBytes = 0;
  /** Fractions of an entry's budget. */
  #used = 0;
  #limit = 1;
  /** Whether commands count. Scripts always do. */
  #chargesCommands = false;
  /** Other replicas skip the requests after this one, so there this replica may end the batch by its real costs. */
  #lastReplicated = -1;
  /** The counters at the start of the current command. */
  readonly #start = { replyBytes: 0, visited: 0, storedBytes: 0 };

  constructor(runner: CommandRunner) {
    this.#runner = runner;
    this.#shared = runner.shared;
  }

  /** @param isAlone whether the batch is a single command or transaction. */
  beginBatch(requests: readonly Request[], isAlone: boolean): void {
    const { mode, shard } = this.#runner;
    const { totalBytes } = this.#shared.context.workingLimits ?? NO_WORKING_LIMITS;
    // A node may run a batch for each shard at once.
    const workingBytes = (WORKING_SHARE * totalBytes) / shard.map.shards.length;
    this.#maxReplyBytes = Math.min(MAX_BYTES, workingBytes);
    this.#maxStoredBytes = Math.min(MAX_STORED_BYTES, workingBytes);
    this.#used = 0;
    this.#limit = mode.isLocal ? LOCAL_SHARE : 1;
    this.#chargesCommands = mode.version >= SINCE.limits && !mode.isLocal && !isAlone;
    this.#lastReplicated = mode.isLocal ? -1 : requests.findLastIndex(each => !each.isRead || isOnScripts(each));
  }

  /** Whether the batch must end before the next command of the request at this position. */
  isSpentAt(position: number): boolean {
    if (this.#used >= this.#limit) return true;
    const { quota } = this.#shared;
    const isQuotaSpent = quota.limits !== undefined && quota.usedBytes > WORKING_SHARE * quota.limits.writeBytes;
    if (isQuotaSpent && !this.#runner.mode.isLocal) return true;
    return position > this.#lastReplicated && this.#runner.reply.byteLength >= this.#maxReplyBytes;
  }

  /** Call this before each command, also one that this replica skips. */
  chargeRead({ selection }: Request, command: RegisteredCommand | undefined, args: readonly Buffer[]): void {
    if (!this.#chargesCommands || !command?.isReplicable || !command.isPureRead) return;
    const dataset = this.#runner.databases.forReading(selection?.dbIndex ?? 0);
    for (const index of command.keyIndexes(args)) {
      const size = dataset.valueSizeOf(args[index]!);
      if (size !== undefined)
        this.#used += replyBytesOf(command, args, size, this.#maxReplyBytes) / this.#maxReplyBytes;
    }
  }

  beginCommand(replyBytes: number): void {
    this.#start.replyBytes = replyBytes;
    this.#start.visited = this.#shared.work.visited;
    this.#start.storedBytes = this.#shared.writtenBytes + this.#shared.rewrittenBytes;
  }

  /** Call this after each command that has run. */
  chargeCommand(command: RegisteredCommand | undefined, isReadOnly: boolean): void {
    const { mode } = this.#runner;
    const { work, writtenBytes, rewrittenBytes } = this.#shared;
    const isScript = command?.isOnScripts === true;
    const visited = work.visited - this.#start.visited;
    if (this.#chargesCommands && (isScript || (!isReadOnly && command?.isWrite !== false)))
      this.#chargeReplyAndVisits(isScript ? 0 : visited);
    else if (mode.isLocal) this.#used += visited / MAX_ELEMENTS;
    if (mode.version >= SINCE.storedBytesBudget)
      this.#used += (writtenBytes + rewrittenBytes - this.#start.storedBytes) / this.#maxStoredBytes;
  }

  /** Call this after each request, for its scripts and searches. */
  chargeRequest(request: Request, position: number): void {
    const { mode, execution } = this.#runner;
    this.#used += execution.share;
    if (mode.isLocal || !isSearch(request)) return;
    // Only the replica that replies knows what a search has cost. It may end the entry for that reason if the others
    // skip the rest anyway. Otherwise, and after a transaction, all replicas end it here.
    if (position <= this.#lastReplicated || isTransaction(request)) this.#used += this.#limit;
    else if (mode.isReplying) this.#chargeReplyAndVisits(this.#shared.work.visited - this.#start.visited);
  }

  #chargeReplyAndVisits(visited: number): void {
    const replyBytes = this.#runner.reply.byteLength - this.#start.replyBytes;
    this.#used += replyBytes / this.#maxReplyBytes + visited / MAX_ELEMENTS;
  }
}

function isSearch(request: Request): boolean {
  if (isTransaction(request)) return commandsOf(request).some(command => command !== undefined && isQuery(command));
  return request.isRead && commandsOf(request)[0] === undefined && isShardSearch(request);
}

/** An estimate of how much of a value the read returns. */
function replyBytesOf(
  command: RegisteredCommand,
  args: readonly Buffer[],
  { bytes, elements }: ValueSize,
  maxReplyBytes: number,
): number {
  if (RETURN_WHOLE_VALUES.has(command.name)) return bytes;
  if (command.name === 'getrange' || command.name === 'substr') {
    const [start = 0, end = -1] = [parseInteger(args[2]!), parseInteger(args[3]!)];
    const offsetOf = (index: number): number => Math.min(index < 0 ? bytes + index : index, bytes);
    return Math.max(0, offsetOf(end) - Math.max(0, offsetOf(start)));
  }
  if (elements === undefined) return 0;
  // A fast command reads at most one element for each argument.
  const share = command.has('fast') ? Math.min(args.length / elements, 1) : 1;
  return Math.min(share * bytes, Math.max(MAX_COLLECTION_SHARE * maxReplyBytes, bytes / elements));
}
