import type { Steps } from '../../lib/steps.ts';
import { WorkingMemory } from '../../lib/working-memory.ts';
import { ChunkQueue } from './chunk-queue.ts';
import { CommandFramer } from './command-framer.ts';
import { argumentsInSteps, argumentsOf, endOfCompleteCommand, NOT_COMPLETE } from './complete-command.ts';
import { splitInlineArguments } from './inline-arguments.ts';
import { PartialCommand } from './partial-command.ts';
import { CROSS_PROTOCOL, PROTOCOL_ERROR } from './protocol-error.ts';
import { ARGUMENT_BYTES, memoryErrorOf } from './request-cost.ts';
import type { RequestLimits } from './request-limits.ts';

/** Takes the place of a command that was skipped. Compare it by identity; `RequestDecoder.memoryError` is its reply. */
export const SKIPPED: Buffer[] = [];

/**
 * Decodes a client's bytes into requests, in order. A command is framed and validated before it is decoded:
 *
 *     chunks ──► endOfCompleteCommand: a command complete in its chunk ──────────► argumentsOf ──► requests
 *                └─ otherwise CommandFramer, with PartialCommand for its bytes ───►┘
 *                   └─ a line that does not begin with `*` ──► splitInlineArguments ────────────►┘
 *
 * An argument is a view of the chunk in which it arrived, or of new memory if its command arrived in several chunks. It
 * is valid until the chunk's memory is reused. To keep a small argument, copy it: a view keeps the whole chunk alive. The
 * command's name is interned, and shared with other commands.
 */
export class RequestDecoder {
  /**
   * Set by the session between two calls of `next`. While it is false, the lower limits apply. Pipelined commands are
   * validated one at a time as they are requested, so an AUTH among them takes effect immediately.
   */
  authenticated = false;
  /** A command that this could never hold is discarded as it arrives. */
  memory = new WorkingMemory();
  /** Why the last `SKIPPED` command did not fit. */
  memoryError = '';

  readonly #limits: RequestLimits;
  readonly #framer: CommandFramer;
  readonly #input = new ChunkQueue();
  readonly #partial = new PartialCommand();
  /** A command that has arrived, while its arguments are being decoded. */
  #decoding: Steps<Buffer[]> | undefined;
  #error: string | undefined;
  #crossProtocol = false;
  #isSkipping = false;
  /** The memory of the command that `#framer` has scanned, until it has `started`. */
  #framedBytes = 0;

  constructor(limits: RequestLimits) {
    // Not copied: `CONFIG SET` changes them.
    this.#limits = limits;
    this.#framer = new CommandFramer(this.#limits);
  }

  /** The error text, without `-ERR `, that ends the stream of requests. Set once all earlier requests are taken. */
  get error(): string | undefined {
    return this.#error;
  }

  /** Whether the error is an HTTP `POST` or `Host:`. Then log `error` and close without a reply, as Redis does. */
  get crossProtocol(): boolean {
    return this.#crossProtocol;
  }

  /**
   * Bytes received whose requests have not been taken. Memory in use is at most this, the rest of one chunk and two
   * blocks of 64 KiB.
   */
  get bufferedBytes(): number {
    return this.#partial.byteLength + this.#input.byteLength;
  }

  /** The memory that the buffered input needs once it is decoded, including a large request that was just taken. */
  get heldBytes(): number {
    return this.#framedBytes + this.#input.byteLength;
  }

  /** The last request has started, and no longer counts towards `heldBytes`. */
  started(): void {
    this.#framedBytes = 0;
  }

  /**
   * Appends the client's next bytes: by reference, except for small chunks queued after others. The caller must not
   * use a larger chunk again: it may be detached. Ignored after an error.
   */
  push(chunk: Buffer): void {
    if (this.#error === undefined) this.#input.push(chunk);
  }

  /** The next request: its name and arguments. Undefined if more bytes are needed, or after an `error`. */
  next(): Buffer[] | undefined {
    let request = this.nextInSteps();
    while (this.isDecoding) request = this.nextInSteps();
    return request;
  }

  /** Like `next`, but a command with very many arguments takes several calls, between which `isDecoding` is true. */
  nextInSteps(): Buffer[] | undefined {
    while (this.#decoding === undefined) {
      if (this.#input.byteLength === 0) return undefined;
      const request = this.#decodeComplete() ?? this.#decodePartial();
      if (request !== undefined) return request;
    }
    const { done, value } = this.#decoding.next();
    if (!done) return undefined;
    this.#decoding = undefined;
    return value;
  }

  get isDecoding(): boolean {
    return this.#decoding !== undefined;
  }

  /**
   * The next request, if it is complete in one chunk. Always undefined for an unauthenticated client, since an AUTH
   * taken earlier may change the limits.
   */
  nextComplete(): Buffer[] | undefined {
    return this.authenticated ? this.#decodeComplete() : undefined;
  }

  /** Immediately frees an incomplete command of a disconnected client. The decoder must not be used afterwards. */
  release(): void {
    this.#input.clear();
    this.#partial.release();
  }

  /** Decodes the next command if it is complete in its chunk and valid. */
  #decodeComplete(): Buffer[] | undefined {
    if (this.#partial.byteLength > 0 || this.#isSkipping) return undefined;
    const { current: chunk, offset, memory } = this.#input;
    const limits = this.#limits;
    const maxArguments = this.authenticated
      ? limits.maxArguments
      : Math.min(limits.maxUnauthenticatedArguments, limits.maxArguments);
    const maxBulkBytes = this.authenticated
      ? limits.maxBulkBytes
      : Math.min(limits.maxUnauthenticatedBulkBytes, limits.maxBulkBytes);
    const end = endOfCompleteCommand(chunk, offset, maxArguments, maxBulkBytes);
    if (end === NOT_COMPLETE) return undefined;
    this.#input.advanceTo(end);
    return argumentsOf(chunk, offset, memory);
  }

  /** Scans the next command up to its end or the end of its chunk. */
  #decodePartial(): Buffer[] | undefined {
    const { current: chunk, offset } = this.#input;
    const end = this.#framer.scan(chunk, offset, this.authenticated);
    const { outcome } = this.#framer;
    if (outcome === 'refused') {
      this.#refuse(this.#framer.refusal);
      return undefined;
    }
    this.#input.advanceTo(end);
    if (this.#isSkipping || !this.#admit(this.#partial.byteLength + end - offset)) {
      this.#isSkipping = outcome === 'incomplete';
      return this.#isSkipping ? undefined : SKIPPED;
    }
    if (outcome === 'incomplete') {
      this.#partial.append(chunk, offset, end, this.#framer.expectedBytes);
      return undefined;
    }
    const command = this.#partial.byteLength > 0 ? this.#partial.finish(chunk, end) : chunk.subarray(offset, end);
    if (outcome === 'inline') return this.#decodeInline(command);
    if (outcome !== 'empty') this.#decoding = argumentsInSteps(command);
    return undefined;
  }

  /** Counts the current command with its bytes so far, or frees it if it is too large. */
  #admit(bytes: number): boolean {
    const { argumentsRead, expectedBytes } = this.#framer;
    const error = memoryErrorOf(bytes + expectedBytes, argumentsRead, this.memory.limits);
    this.#framedBytes = error === undefined ? bytes + ARGUMENT_BYTES * argumentsRead : 0;
    if (error === undefined) return true;
    this.memoryError = error;
    this.#partial.release();
    return false;
  }

  #decodeInline(command: Buffer): Buffer[] | undefined {
    const request = splitInlineArguments(command);
    if (request === undefined) {
      this.#refuse(PROTOCOL_ERROR.unbalancedQuotes);
      return undefined;
    }
    const name = request[0];
    if (name === undefined) return undefined;
    if (/^(?:post|host:)$/i.test(name.toString('latin1'))) {
      this.#crossProtocol = true;
      this.#refuse(CROSS_PROTOCOL);
      return undefined;
    }
    return request;
  }

  #refuse(text: string): void {
    this.#error = text;
    this.#framedBytes = 0;
    this.#input.clear();
    this.#partial.clear();
  }
}
