import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { BlockWriter } from '../../src/io/disk/batch-block.ts';
import { LevelThread } from '../../src/io/disk/level-thread.ts';
import type { LogPart } from '../../src/io/disk/logged-store.ts';
import { WalWriter } from '../../src/io/disk/wal-writer.ts';
import { SHARDS_SCHEMA } from '../../src/store/disk-tables.ts';

const SEGMENTS = 100;

function fillSegment(log: WalWriter): LogPart {
  const batch = new BlockWriter();
  batch.add('put', Buffer.from('key'), Buffer.from('value'));
  log.append(batch.take());
  log.markDurable();
  const part = { segment: log.segment, end: log.durableEnd, isSealed: true };
  log.next();
  return part;
}

it('a new schema version does not wait until LevelDB has caught up with the WAL, even if a backup does', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'level-thread-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'store');
  const thread = await LevelThread.open(path);
  if (!(thread instanceof LevelThread)) throw new Error(thread.message);
  const events: string[] = [];
  const record = (event: string) => () => events.push(event);
  thread.serve({ followed: record('followed'), failed: record('failed'), exited: record('exited') });
  const log = new WalWriter(path, thread.opened.segment);
  const parts = Array.from({ length: SEGMENTS }, () => fillSegment(log));
  log.close();

  for (const part of parts) thread.follow(part);
  const backup = new Promise(resolve => thread.backup(join(directory, 'backup'), resolve));
  thread.raiseSchema(SHARDS_SCHEMA, failure => events.push(failure?.message ?? 'raised'));
  expect(await backup).toBeUndefined();
  await new Promise<void>(resolve => thread.close(resolve));

  expect(events.toSorted()).toEqual([...Array(SEGMENTS).fill('followed'), 'raised']);
  expect(events.at(-1)).toBe('followed');
});
