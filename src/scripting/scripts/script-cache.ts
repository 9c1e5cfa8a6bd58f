import type { ByteReader } from '../../lib/byte-reader.ts';
import type { ByteWriter } from '../../lib/byte-writer.ts';
import { ownCopy } from '../../lib/own-bytes.ts';

export interface CachedScript {
  readonly source: Buffer;
  /** The position in LRU order: higher is more recent. */
  readonly number: number;
  /** Whether `SCRIPT LOAD` added it, in which case only `SCRIPT FLUSH` removes it. */
  readonly isLoaded: boolean;
}

/** `isLoaded u8 · number f64 · source` */
export function writeScript(out: ByteWriter, { isLoaded, number, source }: CachedScript): void {
  out.u8(isLoaded ? 1 : 0);
  out.f64(number);
  out.bytes(source);
}

export function readScript(input: ByteReader): CachedScript {
  return { isLoaded: input.u8() === 1, number: input.f64(), source: ownCopy(input.bytes()) };
}

/** As in Redis 7.4 and later, so that clients that keep generating new scripts cannot fill the cache. */
const MAX_RECENT = 500;
const MAX_RECENT_BYTES = 4 << 20;
const MAX_LOADED_BYTES = 16 << 20;

/**
 * A loaded script or function needs this much of the heap's working memory. Its objects take about a tenth of that, but
 * they stay, and each shard has its own.
 */
export const HEAP_BYTES_PER_SCRIPT = 4_096;

/**
 * A replica's scripts by SHA-1, for `EVALSHA`. The cache is replicated state, so it is snapshotted and persisted with
 * the keys. Scripts added by `EVAL` are evicted in LRU order.
 */
export class ScriptCache {
  readonly #loaded = new Map<string, CachedScript>();
  /** In eviction order. */
  readonly #recent = new Map<string, CachedScript>();
  #loadedBytes = 0;
  #recentBytes = 0;
  #newest = 0;
  /** Scripts added or removed since they were last persisted. */
  readonly unsaved = new Set<string>();

  get count(): number {
    return this.#loaded.size + this.#recent.size;
  }

  get(sha: string): CachedScript | undefined {
    return this.#loaded.get(sha) ?? this.#recent.get(sha);
  }

  /** Loaded scripts first, then the others in LRU order. */
  *all(): Iterable<readonly [string, CachedScript]> {
    yield* this.#loaded;
    yield* this.#recent;
  }

  /** Adds a script sent with `EVAL`. */
  add(sha: string, source: Buffer): void {
    if (this.get(sha) === undefined) this.#putRecent(sha, source);
  }

  /**
   * Records a use by `EVAL` or `EVALSHA`. The script is promoted only once it is in the older half, so that most runs
   * change nothing on disk.
   */
  use(sha: string): void {
    const script = this.#recent.get(sha);
    if (script !== undefined && script.number <= this.#newest - MAX_RECENT / 2) this.#putRecent(sha, script.source);
  }

  /** Adds a script for `SCRIPT LOAD`. @returns false if the cache is full. */
  load(sha: string, source: Buffer): boolean {
    if (this.#loaded.has(sha)) return true;
    if (this.#loadedBytes + source.length > MAX_LOADED_BYTES) return false;
    this.#removeRecent(sha);
    this.restore(sha, { source: ownCopy(source), number: this.#newest + 1, isLoaded: true });
    this.unsaved.add(sha);
    return true;
  }

  flush(): void {
    this.replaceAll([]);
  }

  /** @param scripts the result of `all` on another cache. */
  replaceAll(scripts: readonly (readonly [string, CachedScript])[]): void {
    const next = new Map(scripts);
    for (const [sha] of [...this.all(), ...scripts]) {
      const [before, after] = [this.get(sha), next.get(sha)];
      if (before?.number !== after?.number || before?.isLoaded !== after?.isLoaded) this.unsaved.add(sha);
    }
    this.#loaded.clear();
    this.#recent.clear();
    this.#loadedBytes = 0;
    this.#recentBytes = 0;
    this.#newest = 0;
    for (const [sha, script] of scripts) this.restore(sha, script);
  }

  /** Restores a script from a snapshot or from disk. Call this in order of `number`. */
  restore(sha: string, script: CachedScript): void {
    if (script.isLoaded) {
      this.#loaded.set(sha, script);
      this.#loadedBytes += script.source.length;
    } else {
      this.#recent.set(sha, script);
      this.#recentBytes += script.source.length;
    }
    this.#newest = Math.max(this.#newest, script.number);
  }

  #putRecent(sha: string, source: Buffer): void {
    if (source.length > MAX_RECENT_BYTES) return;
    this.#removeRecent(sha);
    // Copy the source, so that its log entry is not retained.
    this.restore(sha, { source: ownCopy(source), number: this.#newest + 1, isLoaded: false });
    this.unsaved.add(sha);
    while (this.#recent.size > MAX_RECENT || this.#recentBytes > MAX_RECENT_BYTES)
      this.#removeRecent(this.#recent.keys().next().value!);
  }

  #removeRecent(sha: string): void {
    const script = this.#recent.get(sha);
    if (script === undefined) return;
    this.#recent.delete(sha);
    this.#recentBytes -= script.source.length;
    this.unsaved.add(sha);
  }
}
