import { mkdirSync, rmSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { assert } from '../../lib/assert.ts';
import { free } from '../../lib/own-bytes.ts';
import { writeBackup } from '../disk/backup-files.ts';
import { type BlockReader, BlockWriter, type FilledBlock } from '../disk/batch-block.ts';
import { compact, DEFAULT_POLICY } from '../disk/lsm/compaction.ts';
import { LsmTree } from '../disk/lsm/lsm-tree.ts';
import { timestampOf } from '../disk/wal/timestamp.ts';
import { CHECKPOINT_BYTES } from '../disk/wal/wal-reader.ts';
import type { FileName } from './archive-file.ts';
import type { Chain } from './chain.ts';
import { joinedEntries } from './chunked-values.ts';

/** Turns a chain into the backup that its node would have made at some moment. Its memory is that of a checkpoint. */
export class Replay {
  readonly #chain: Chain;
  readonly #untilMs: number;
  /** Up to the one with the last timestamp that is not after the moment. */
  readonly #files: readonly FileName[];
  #filesRead = 0;
  #joined = 0;

  /** @param untilMs a moment that the chain covers. */
  constructor(chain: Chain, untilMs: number) {
    this.#chain = chain;
    this.#untilMs = untilMs;
    const files = chain.files();
    const reaching = (ms: number): number => files.findIndex(({ lastMs = 0 }) => lastMs >= ms);
    const index = reaching(untilMs);
    assert(index >= 0, 'Cannot replay a chain: it ends before the moment');
    const last = this.#cutIn(files[index]!) === undefined ? reaching(files[index - 1]?.lastMs ?? 0) : index;
    this.#files = files.slice(0, last + 1);
  }

  get progress(): string {
    return `${this.#chain.node}: read ${this.#filesRead} of ${this.#files.length} files, and merged ${this.#joined} entries`;
  }

  /** @returns false if a file is damaged, so that the chain no longer covers the moment. @throws the system error */
  async writeBackup(to: string): Promise<boolean> {
    const tree = LsmTree.create(`${to}.replay`);
    mkdirSync(tree.directory);
    try {
      let runs = 0;
      for await (const block of this.#blocks()) {
        tree.write([block]);
        if (++runs % DEFAULT_POLICY.fanIn === 0) await compactFully(tree);
      }
      if (!this.#chain.covers(this.#untilMs)) return false;
      await writeBackup(to, { entries: () => this.#entriesOf(tree) });
      return true;
    } finally {
      rmSync(tree.directory, { recursive: true });
    }
  }

  /** The offset of the file's last timestamp that is not after the moment. */
  #cutIn(file: FileName): number | undefined {
    let cut: number | undefined;
    for (const entry = this.#chain.read(file)?.entries(); entry?.next();)
      if ((timestampOf(entry) ?? Number.POSITIVE_INFINITY) <= this.#untilMs) cut = entry.at;
    return cut;
  }

  async *#blocks(): AsyncGenerator<FilledBlock> {
    const out = new BlockWriter(CHECKPOINT_BYTES);
    for (const file of this.#files) {
      const entry = this.#chain.read(file)?.entries();
      if (entry === undefined) return;
      const end = file === this.#files.at(-1) ? (this.#cutIn(file) ?? 0) : entry.bytes.length;
      if (out.length + end > CHECKPOINT_BYTES) yield out.takeBorrowed();
      while (entry.next() && entry.at < end) out.addEntry(entry);
      this.#filesRead++;
      await setImmediate();
    }
    const last = out.take();
    yield last;
    free(last.block);
  }

  *#entriesOf(tree: LsmTree): Generator<BlockReader> {
    for (const entry of joinedEntries(tree.version)) {
      this.#joined++;
      yield entry;
    }
  }
}

/** A merge may fill the next tier. */
async function compactFully(tree: LsmTree): Promise<void> {
  for (let runs = Number.POSITIVE_INFINITY; tree.version.runs.length < runs;) {
    runs = tree.version.runs.length;
    for (const _ of compact(tree, DEFAULT_POLICY)) await setImmediate();
  }
}
