import fs, { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { vi } from 'vitest';
import { BlockWriter, type FilledBlock } from '../../../src/io/disk/batch-block.ts';
import type { LsmTree, Snapshot } from '../../../src/io/disk/lsm/lsm-tree.ts';
import { WAL_END_FILE } from '../../../src/io/disk/wal/wal-end.ts';

/** A put, a delete, or the deletion of a range. */
export type Change = readonly [key: string, value: string | undefined | { readonly to: string }];

/** In key order. A damaged entry has no value. */
export type Contents = (readonly [key: string, value: string | undefined])[];

export const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');

export function blockOf(changes: Iterable<Change>): FilledBlock {
  const block = new BlockWriter();
  for (const [key, value] of changes)
    if (typeof value === 'object') block.add('deleteRange', bytes(key), bytes(value.to));
    else block.add(value === undefined ? 'delete' : 'put', bytes(key), bytes(value ?? ''));
  return block.take();
}

/** What a store must contain. */
export class Model extends Map<string, string> {
  apply(changes: Iterable<Change>): void {
    for (const [key, value] of changes)
      if (value === undefined) this.delete(key);
      else if (typeof value === 'string') this.set(key, value);
      else for (const each of this.keys()) if (each >= key && each < value.to) this.delete(each);
  }

  get contents(): Contents {
    return [...this].sort(([a], [b]) => (a < b ? -1 : 1));
  }
}

/** Reads a snapshot, and closes it. */
export function drain(snapshot: Snapshot, from = '', to = '\xff'): Contents {
  try {
    return Array.from(snapshot.entries(bytes(from), bytes(to)), ({ key, value, operation }) => [
      key.toString('latin1'),
      operation === 'put' ? value.toString('latin1') : undefined,
    ]);
  } finally {
    snapshot.close();
  }
}

export function contentsOf(store: Pick<LsmTree, 'snapshot'>): Contents {
  return drain(store.snapshot());
}

/** The paths of a store's files of that kind, in the order of their numbers. */
export function filesOf(path: string, kind: 'table' | 'damaged' | 'log' | 'ldb'): string[] {
  const names = readdirSync(path).filter(name => name.endsWith(`.${kind}`));
  return names.sort().map(name => join(path, name));
}

export function changeFile(path: string, change: (bytes: Buffer) => Buffer | undefined): void {
  const bytes = readFileSync(path);
  writeFileSync(path, change(bytes) ?? bytes);
}

/** Makes the WAL's last flush one that the power failure has interrupted, and so was never acknowledged. */
export function forgetLastFlush(store: string): void {
  rmSync(join(store, WAL_END_FILE));
}

export function flipBit(path: string, at: number, bit = 0): void {
  changeFile(path, bytes => {
    bytes[at] = bytes[at]! ^ (1 << bit);
    return bytes;
  });
}

const FILE_CHANGES = ['writeFileSync', 'fdatasyncSync', 'fsyncSync', 'renameSync', 'rmSync'] as const;

/** Runs `work`, and calls `before` ahead of each of its changes to a file. If that throws, the change fails. */
export function interceptChanges<Result>(
  before: (call: (typeof FILE_CHANGES)[number], args: readonly unknown[]) => void,
  work: () => Result,
): Result {
  let isNested = false;
  const spies = FILE_CHANGES.map(name => {
    const real = fs[name] as (...args: unknown[]) => void;
    return vi.spyOn(fs, name).mockImplementation((...args: unknown[]) => {
      if (isNested) return real(...args);
      isNested = true;
      try {
        before(name, args);
        real(...args);
      } finally {
        isNested = false;
      }
    });
  });
  syncBuiltinESMExports();
  try {
    return work();
  } finally {
    for (const spy of spies) spy.mockRestore();
    syncBuiltinESMExports();
  }
}
