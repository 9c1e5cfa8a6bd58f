import type { KeyspaceAccess } from '../../../commands/core/context.ts';
import type { Executor } from '../../../commands/execution/executor.ts';
import { countSlots, slotOf } from '../../../protocol/redis/slots.ts';
import type { ReplyWriter } from '../../../protocol/resp/reply-writer.ts';
import { END_OF_KEYS, type KeyPage, type ScanPosition, scanPositionOf } from '../../../storage/operations/key-page.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import { isSharded, ownerOf, runsOf } from './shard-map.ts';
import type { ShardState } from './shard-state.ts';
import { countIn } from './slot-keys.ts';

/** What a script pays, in Lua steps, for listing a key and for one step of matching a pattern. */
const STEPS_PER_KEY = 50;
const STEPS_PER_MATCH = 4;

/**
 * `SCAN`, `KEYS`, `DBSIZE` and `FLUSHDB` inside a transaction or script. Deterministic across replicas. Hides the keys
 * that the shard is still receiving, or has given away and not yet deleted.
 */
export class ShardKeyspace implements KeyspaceAccess {
  readonly maxReplyBytes = 64 << 20;
  readonly #executor: Executor;
  readonly #shard: ShardState;
  readonly #flushed: (dataset: Dataset) => void;

  constructor(executor: Executor, shard: ShardState, flushed: (dataset: Dataset) => void) {
    this.#executor = executor;
    this.#shard = shard;
    this.#flushed = flushed;
  }

  get #dataset(): Dataset {
    return this.#executor.keys.dataset;
  }

  get logVersion(): number {
    return this.#executor.keys.logVersion;
  }

  deferReply(): (fill: (reply: ReplyWriter) => void) => void {
    return fill => fill(this.#executor.keys.reply);
  }

  list(from: ScanPosition, limit: number, done: (page: KeyPage) => void, type?: string): void {
    const { keys, next } = liveKeys(this.#dataset, from, limit);
    this.#dataset.work.chargeScript(STEPS_PER_KEY * keys.length);
    const { map, id } = this.#shard;
    const found = type === undefined ? keys : keys.filter(key => this.#dataset.find(key)!.type?.toLowerCase() === type);
    done({ keys: isSharded(map) ? found.filter(key => ownerOf(map, slotOf(key)) === id) : found, next });
  }

  count(done: (result: { readonly count: number }) => void): void {
    const { map, id } = this.#shard;
    if (!isSharded(map)) return done({ count: this.#dataset.store.accounts.keyCount });
    const owned = runsOf(map, id);
    this.#dataset.work.chargeScript(countSlots(owned));
    done({ count: countIn(this.#dataset, owned) });
  }

  flush(done: (error: undefined) => void): void {
    this.#flushed(this.#dataset);
    this.#dataset.clear();
    done(undefined);
  }

  runLater(slice: () => void): void {
    this.#executor.runLater(slice);
  }

  random(bound: number): number {
    return this.#executor.keys.random(bound);
  }

  countSteps(steps: number): void {
    this.#dataset.work.chargeScript(STEPS_PER_MATCH * steps);
  }
}

/**
 * A deterministic page of keys. Unlike in `Dataset.list`, expired records do not count towards the limit: in log
 * version 1 replicas differ in which of them are left. Keys with the same hash are sorted by their bytes.
 */
function liveKeys(dataset: Dataset, from: ScanPosition, limit: number): KeyPage {
  const found: Buffer[] = [];
  let next = from;
  while (next < END_OF_KEYS && found.length < limit) {
    const page = dataset.list(next, limit - found.length);
    const { positions } = page;
    for (let at = 0, end = 0; at < positions.length; at = end) {
      while (positions[end] === positions[at]) end++;
      if (end === at + 1) found.push(page.keys[at]!);
      else found.push(...page.keys.slice(at, end).toSorted(Buffer.compare));
    }
    next = page.next;
  }
  if (found.length < limit) return { keys: found, next: END_OF_KEYS };
  const last = found.at(-1)!;
  return { keys: found, next: scanPositionOf(slotOf(last), dataset.store.hashOf(last)) + 1 };
}
