import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BlockReader, BlockWriter } from '../../src/io/disk/batch-block.ts';
import { LevelStore } from '../../src/io/disk/level-store.ts';
import type { StoreScan } from '../../src/io/disk/store-scan.ts';

const FIRST = Buffer.of(1);
const LAST = Buffer.alloc(64, 255);

export async function openStore(path: string): Promise<LevelStore> {
  const store = await LevelStore.open(path);
  if (!(store instanceof LevelStore)) throw new Error(store.message);
  return store;
}

/** Writes one batch and acknowledges the store's damage reports. `undefined` deletes a key. */
export async function writeTo(
  store: LevelStore,
  changes: Iterable<readonly [string, string | undefined]>,
): Promise<void> {
  const block = new BlockWriter();
  for (const [key, value] of changes)
    block.add(value === undefined ? 'delete' : 'put', Buffer.from(key, 'latin1'), Buffer.from(value ?? '', 'latin1'));
  await store.write(block.take());
  store.markers.acknowledge(store);
}

/** Values by their keys; a damaged entry without its value. */
export type Contents = Map<string, string | undefined>;

export async function contentsOf(store: LevelStore): Promise<Contents> {
  return readAll(await store.scan(FIRST, LAST));
}

/** Reads the rest of a scan, by key, and closes it. */
export async function readAll(scan: StoreScan): Promise<Contents> {
  const found: Contents = new Map();
  for (let chunk = await scan.next(); chunk !== undefined; chunk = await scan.next())
    for (const entry = new BlockReader(chunk); entry.next(); )
      found.set(textOf(entry.key), entry.operation === 'damaged' ? undefined : textOf(entry.value));
  await scan.close();
  return found;
}

/** Reads with a LevelDB iterator, which unlike a scan leaves the store's files unchanged. */
export async function iterate(store: LevelStore, from = FIRST, to = LAST): Promise<Contents> {
  const found: Contents = new Map();
  for await (const entries of store.read(from, to))
    for (const [key, value] of entries) found.set(textOf(key), value && textOf(value));
  return found;
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1');
}

/** The paths of a store's files of that kind, in the order of their numbers. */
export function filesOf(path: string, kind: 'log' | 'ldb'): string[] {
  const names = readdirSync(path).filter(name => name.endsWith(`.${kind}`));
  return names.sort().map(name => join(path, name));
}

export function changeFile(path: string, change: (bytes: Buffer) => Buffer | undefined): void {
  const bytes = readFileSync(path);
  writeFileSync(path, change(bytes) ?? bytes);
}

export function flipBit(path: string, at: number, bit = 0): void {
  changeFile(path, bytes => {
    bytes[at] = bytes[at]! ^ (1 << bit);
    return bytes;
  });
}
