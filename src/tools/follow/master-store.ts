import { randomUUID } from 'node:crypto';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { Reply, Request } from '../redis-client/resp-client.ts';
import type { BatchStore } from './applier.ts';
import type { Checkpoint, MasterProgress } from './checkpoint.ts';
import { RejectedError, START_AGAIN } from './checkpoint-store.ts';
import type { ClusterImport } from './cluster-import.ts';
import { hasRun, type NumberedWrite, type Numbering, slotOfRequest, writeFenced, writeOnce } from './slot-marks.ts';

export const SLOTS_MOVED =
  'slots of the Redis Cluster have moved, so keys may be missing: start again with --replace when they are at rest';

const DOCUMENTS_DELETED =
  'a master has dropped a search index with its documents, which cannot be followed: start again with --replace';

/** Each master repeats a change of functions. */
const ALREADY_CHANGED = /^ERR Library (?:not found|\S+ already exists)/;

/** Writes the batches of one master of a Redis Cluster, slot by slot (`slot-marks.ts`). */
export class MasterStore implements BatchStore {
  readonly writesBySlot = true;
  readonly sharesFunctions = true;
  readonly #target: ClusterImport;
  readonly #index: number;
  readonly #slots: ReadonlySet<number>;

  /** @param index the master's in the checkpoint. */
  constructor(target: ClusterImport, index: number, slots: ReadonlySet<number>) {
    this.#target = target;
    this.#index = index;
    this.#slots = slots;
  }

  get #progress(): MasterProgress {
    return this.#target.checkpoint!.masters![this.#index]!;
  }

  #save(changes: Partial<MasterProgress>): Promise<void> {
    return this.#target.saveMaster(this.#index, { ...this.#progress, ...changes });
  }

  async commit(
    requests: readonly Request[],
    checkpoint: Checkpoint | undefined,
  ): Promise<readonly Reply<Buffer>[] | undefined> {
    if (checkpoint === undefined) {
      const incomplete = { ...this.#progress.checkpoint, phase: 'snapshot', position: undefined } as const;
      await this.#save({ run: randomUUID(), checkpoint: incomplete });
    }
    let { sequence } = this.#progress;
    // Where a batch selects the only database depends on its bounds, so that takes no number.
    const writes = requests.map(
      (request): NumberedWrite =>
        request[0] === 'SELECT' ? { request, sequence, reply: null } : { request, sequence: ++sequence },
    );
    const numbering = { run: this.#progress.run, replicationId: checkpoint?.position?.replicationId ?? '' };
    await this.#write(
      writes.filter(({ reply }) => reply === undefined),
      numbering,
    );
    const replies = writes.map(({ reply }) => reply ?? null);
    // The caller reports the error.
    if (replies.some(reply => reply instanceof Error)) {
      await this.#target.save({ ...this.#target.checkpoint!, abandoned: START_AGAIN });
      return replies;
    }
    await this.#save({ sequence, ...(checkpoint && { checkpoint }) });
    return writes.some(({ reply }) => reply === undefined) ? undefined : replies;
  }

  async #write(writes: readonly NumberedWrite[], numbering: Numbering): Promise<void> {
    const { transactions } = this.#target;
    const bySlot = new Map<number, NumberedWrite[]>();
    const writeSlots = async (): Promise<void> => {
      await Promise.all(Array.from(bySlot, ([slot, own]) => writeOnce(transactions, slot, own, numbering)));
      bySlot.clear();
    };
    for (const write of writes) {
      const slot = slotOfRequest(write.request);
      if (slot === undefined) {
        await writeSlots();
        write.reply = await this.#writeKeyless(write, numbering);
      } else if (this.#slots.has(slot)) bySlot.getOrInsertComputed(slot, () => []).push(write);
      else await this.#target.abandon(SLOTS_MOVED);
    }
    await writeSlots();
  }

  async #writeKeyless({ request, sequence }: NumberedWrite, numbering: Numbering): Promise<Reply<Buffer>> {
    const { transactions } = this.#target;
    if (String(request[0]).toUpperCase() === 'FLUSHDB') {
      for await (const keys of this.#keys())
        await writeFenced(
          transactions,
          keys.map(key => ['UNLINK', key]),
          mark => !hasRun(sequence, mark, numbering),
        );
      return null;
    }
    // Only the form with DD has this name. It would also delete the newer keys of masters that are ahead.
    if (request[0] === 'FT.DROPINDEX') return this.#target.abandon(DOCUMENTS_DELETED);
    const reply = await transactions.send(request);
    if (!(reply instanceof Error)) return reply;
    if (ALREADY_CHANGED.test(reply.message)) return null;
    throw new RejectedError(reply, request);
  }

  /** The number of imported keys in the master's slots. */
  async countKeys(): Promise<number> {
    let count = 0;
    for await (const { length } of this.#keys()) count += length;
    return count;
  }

  async *#keys(): AsyncGenerator<readonly Buffer[]> {
    for await (const keys of this.#target.keys()) yield keys.filter(key => this.#slots.has(slotOf(key)));
  }
}
