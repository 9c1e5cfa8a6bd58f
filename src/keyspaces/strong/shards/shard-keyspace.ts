import type { Executor } from '../../../commands/execution/executor.ts';
import { WholeKeyspace } from '../../../commands/execution/whole-keyspace.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import type { KeyPage, ScanPosition } from '../../../storage/operations/key-page.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import { countSlots, isSharded, ownerOf, runsOf } from './shard-map.ts';
import type { ShardState } from './shard-state.ts';
import { countIn } from './slot-keys.ts';

/** Hides from a script the keys that its shard is still receiving, or has given away and not yet deleted. */
export class ShardKeyspace extends WholeKeyspace {
  readonly #executor: Executor;
  readonly #shard: ShardState;
  readonly #flushed: (dataset: Dataset) => void;

  constructor(executor: Executor, shard: ShardState, flushed: (dataset: Dataset) => void) {
    super(executor);
    this.#executor = executor;
    this.#shard = shard;
    this.#flushed = flushed;
  }

  override flush(done: (error: undefined) => void): void {
    this.#flushed(this.#executor.keys.dataset);
    super.flush(done);
  }

  override list(from: ScanPosition, limit: number, done: (page: KeyPage) => void, type?: string): void {
    const { map, id } = this.#shard;
    const filter = ({ keys, next }: KeyPage): void =>
      done({ keys: keys.filter(key => ownerOf(map, slotOf(key)) === id), next });
    super.list(from, limit, isSharded(map) ? filter : done, type);
  }

  override count(done: (result: { readonly count: number }) => void): void {
    const { map, id } = this.#shard;
    if (!isSharded(map)) return super.count(done);
    const { dataset } = this.#executor.keys;
    const owned = runsOf(map, id);
    dataset.work.chargeScript(countSlots(owned));
    done({ count: countIn(dataset, owned) });
  }
}
