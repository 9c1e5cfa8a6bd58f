import type { ErrorObserver } from '../../protocol/resp/reply-writer.ts';

/** As in Redis. A script can return any error code. */
const MAX_ERROR_CODES = 128;
/** Counts errors with codes beyond the limit, as in Valkey. */
const OTHER_CODES = 'ERRORSTATS_OVERFLOW';
/** As in Redis, an error without a code of at most this length counts as `ERR`. */
const MAX_CODE_LENGTH = 30;

/** Counters since startup, named as in Redis's `INFO`. Plain fields, because every command updates some. */
export class ClientCounters implements ErrorObserver {
  totalConnectionsReceived = 0;
  totalCommandsProcessed = 0;
  totalNetInputBytes = 0;
  totalNetOutputBytes = 0;
  rejectedConnections = 0;
  /** Key lookups that found, or did not find, the key. */
  keyspaceHits = 0;
  keyspaceMisses = 0;
  totalErrorReplies = 0;
  /** Error replies by code, such as `OOM`, in latin1. */
  readonly errorsByCode = new Map<string, number>();

  reset(): void {
    this.totalConnectionsReceived = 0;
    this.totalCommandsProcessed = 0;
    this.totalNetInputBytes = 0;
    this.totalNetOutputBytes = 0;
    this.rejectedConnections = 0;
    this.keyspaceHits = 0;
    this.keyspaceMisses = 0;
    this.totalErrorReplies = 0;
    this.errorsByCode.clear();
  }

  countError(text: string): void {
    this.totalErrorReplies++;
    const length = text.indexOf(' ');
    // `INFO` has a line for each code.
    const code = length > 0 && length <= MAX_CODE_LENGTH ? text.slice(0, length).replaceAll(/[#:\r\n]/g, '_') : 'ERR';
    const isCounted = this.errorsByCode.has(code) || this.errorsByCode.size < MAX_ERROR_CODES;
    const counted = isCounted ? code : OTHER_CODES;
    const count = this.errorsByCode.get(counted);
    if (count !== undefined) this.errorsByCode.set(counted, count + 1);
    // Copy: in V8 a substring is a view that retains the whole string.
    else this.errorsByCode.set(Buffer.from(counted, 'latin1').toString('latin1'), 1);
  }

  countReads(hits: number, misses: number): void {
    this.keyspaceHits += hits;
    this.keyspaceMisses += misses;
  }

  /** @param found undefined if there is no such key. */
  countRead(found: object | undefined): void {
    if (found === undefined) this.keyspaceMisses++;
    else this.keyspaceHits++;
  }
}
