import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { bytesOf } from '../../engine-host/strong-request.ts';
import { Failure } from '../../io/process/failure.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { RdbOutput } from '../../protocol/rdb/rdb-output.ts';
import { bulkIn, errorIn, integerIn, isErrorReply } from '../../protocol/resp/encoded-reply.ts';
import { internalRequest, LOAD_KEYS } from '../../strong/machine/requests/internal-request.ts';
import { type Argument, commandOf, HAS_BACKLOG } from '../../strong/machine/shards/shard-commands.ts';
import type { Shard } from '../../strong/shard/shard.ts';
import { isInterruption } from '../redis-client/transient-errors.ts';

const MAX_FIRST_CAPACITY = 896 << 10;
const RETRY_MS = 250;
const MAX_TRIES = 60;
const POLL_MS = 10;
/** A disk that is behind for longer may have failed, which the next write reports. */
const MAX_POLLS = 1_000;

/**
 * Puts chunks of keys into the log of one shard, each exactly once (`load-keys.ts`). One is in flight while the next is
 * filled. The methods throw a `Failure`.
 */
export class ShardLoader {
  /** The next chunk, and the work that it stands for. */
  chunk = new RdbOutput();
  weight = 0;
  readonly #shard: Shard;
  readonly #signal: AbortSignal | undefined;
  #mark = '';
  #inFlight: Promise<void> = Promise.resolve();

  constructor(shard: Shard, signal: AbortSignal | undefined) {
    this.#shard = shard;
    this.#signal = signal;
  }

  /** Fences earlier loads. The empty mark recurs, so no attempt reuses the mark of one that may still be in flight. */
  async begin(): Promise<void> {
    while (!(await this.#retrying(() => this.#exchange(this.#mark, randomUUID(), NO_BYTES))));
  }

  /** Resolves when the previous chunk has been stored. */
  async send(): Promise<void> {
    await this.#inFlight;
    this.#inFlight = this.#store(randomUUID(), this.chunk.view());
    // The next call reports a failure.
    this.#inFlight.catch(() => {});
    this.chunk = new RdbOutput(Math.min(2 * this.chunk.length, MAX_FIRST_CAPACITY));
    this.weight = 0;
  }

  /** Resolves when all keys have been stored. */
  async flush(): Promise<void> {
    if (this.chunk.length > 0) await this.send();
    await this.#inFlight;
  }

  end(): Promise<void> {
    return this.#store('', NO_BYTES);
  }

  async #store(next: string, pieces: Buffer): Promise<void> {
    const expected = this.#mark;
    const isStored = await this.#retrying(async () => {
      await this.#pollWhile(async () => integerIn(await this.#call('read', HAS_BACKLOG)) === 1);
      return this.#exchange(expected, next, pieces);
    });
    if (!isStored) throw failureOf(`UNAVAILABLE shard ${this.#shard.id} has lost a part of the load`);
  }

  /** @returns whether the shard has the next mark. */
  async #exchange(expected: string, next: string, pieces: Buffer): Promise<boolean> {
    const reply = await this.#call('write', LOAD_KEYS, expected, next, pieces);
    this.#mark = bulkIn(reply)?.toString('latin1') ?? '';
    return this.#mark === next;
  }

  async #call(kind: 'read' | 'write', ...args: readonly Argument[]): Promise<Buffer> {
    this.#signal?.throwIfAborted();
    const { promise, resolve } = Promise.withResolvers<Buffer>();
    const request = internalRequest(kind, 0, commandOf(...args), reply => resolve(Buffer.from(reply)));
    const mayGrow = (request.commands[0]![3]?.length ?? 0) > 0;
    // Admission gets a copy, because it would add the keyspace's default TTL.
    const rejection = this.#shard.admission.admit({ ...request, mayGrow }, bytesOf(request));
    if (rejection === undefined) this.#shard.batcher.submit(request);
    const reply = rejection ?? (await promise);
    if (isErrorReply(reply)) throw failureOf(errorIn(reply)!);
    return reply;
  }

  async #pollWhile(holds: () => boolean | Promise<boolean>): Promise<void> {
    for (let polls = 0; polls < MAX_POLLS && (await holds()); polls++) await sleep(POLL_MS);
  }

  async #retrying<T>(attempt: () => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++) {
      try {
        return await attempt();
      } catch (error) {
        if (tries === MAX_TRIES || !isInterruption(error)) throw error;
        await sleep(RETRY_MS);
      }
    }
  }
}

function failureOf(error: string): Failure {
  return new Failure(1, error.replace(/^ERR /, '')).causedBy(new Error(error));
}
