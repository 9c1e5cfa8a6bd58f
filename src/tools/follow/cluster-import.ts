import { randomUUID } from 'node:crypto';
import { Failure } from '../../io/process/failure.ts';
import { CHECKPOINT_KEY } from '../../protocol/redis/key-limits.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { type Checkpoint, type MasterProgress, parseCheckpoint } from './checkpoint.ts';
import type { ClusterConnection } from './cluster-connection.ts';
import { isImportKey, markOf } from './slot-marks.ts';
import { SlotTransactions } from './slot-transactions.ts';

const KEYS_PER_PAGE = 10_000;

/** The database into which a Redis Cluster is imported, and the one checkpoint of all its masters. */
export class ClusterImport {
  readonly cluster: ClusterConnection;
  readonly transactions: SlotTransactions;
  /** The latest one, which may still be on its way to the cluster. */
  checkpoint: Checkpoint | undefined;
  /** The value of the key. */
  #stored: string | undefined;
  #saving: Promise<void> = Promise.resolve();

  constructor(cluster: ClusterConnection) {
    this.cluster = cluster;
    this.transactions = new SlotTransactions(cluster);
  }

  /** Reads the checkpoint. @throws Failure */
  async open(): Promise<void> {
    const [text] = await this.cluster.repeat([['GET', CHECKPOINT_KEY]]);
    this.#stored = text?.toString();
    this.checkpoint = this.#stored === undefined ? undefined : parseCheckpoint(this.#stored);
  }

  /** @param checkpoint undefined to delete it. @throws Failure, also if another import has taken over. */
  save(checkpoint: Checkpoint | undefined): Promise<void> {
    this.checkpoint = checkpoint;
    const text = checkpoint && JSON.stringify({ ...checkpoint, write: randomUUID() });
    this.#saving = this.#saving.then(async () => {
      const [reply] = await this.transactions.run(CHECKPOINT_KEY, found => {
        if (found === text) return [];
        if (found !== this.#stored)
          throw new Failure(1, `the key ${CHECKPOINT_KEY} is gone or belongs to another import, so this import stops`);
        return [text === undefined ? ['DEL', CHECKPOINT_KEY] : ['SET', CHECKPOINT_KEY, text]];
      });
      if (reply instanceof Error) throw new Failure(1, `cannot store the checkpoint: ${reply.message}`);
      this.#stored = text;
    });
    return this.#saving;
  }

  saveMaster(index: number, progress: MasterProgress): Promise<void> {
    return this.save({ ...this.checkpoint!, masters: this.checkpoint!.masters!.with(index, progress) });
  }

  /** Records that the import can neither be resumed nor finished. @throws Failure, always. */
  async abandon(reason: string): Promise<never> {
    await this.save({ ...this.checkpoint!, abandoned: reason });
    throw new Failure(1, reason);
  }

  /** The imported keys, page by page. */
  async *keys(): AsyncGenerator<readonly Buffer[]> {
    let cursor = '0';
    do {
      const page = await this.transactions.send(['SCAN', cursor, 'COUNT', String(KEYS_PER_PAGE)]);
      if (page instanceof Error) throw new Failure(1, `the cluster replied ${page.message}`);
      const [next, keys] = page as [Buffer, Buffer[]];
      cursor = String(next);
      yield keys.filter(key => !isImportKey(key));
    } while (cursor !== '0');
  }

  async deleteMarks(): Promise<void> {
    await this.cluster.repeat([['DEL', ...Array.from({ length: SLOT_COUNT }, (_, slot) => markOf(slot))]]);
  }
}
