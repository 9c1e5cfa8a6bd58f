import { expect, test } from 'vitest';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import { BufferedChanges } from '../../src/engine-host/buffered-changes.ts';
import { RecordTable } from '../../src/engine-host/record-table.ts';
import { BatchWriter, chunksOf } from '../../src/io/disk/batch-writer.ts';
import { DiskTable } from '../../src/lib/ports/disk-tables.ts';
import { stageFor } from '../../src/sim/disk/simulated-disk.ts';
import { applyOn, requestOf, testMachine } from '../strong/test-machine.ts';

// The WAL writes a batch some time after it was filled, and keeps the values beyond its first 8 MiB by reference.
test.each([20_000, 100_000, 300_000])('A batch keeps values of %i bytes that the store has since freed', bytes => {
  const [actors, writer] = [new Actors(), new BatchWriter()];
  const machine = testMachine({}, actors);
  const changes = new BufferedChanges(Object.assign(writer, { stage: () => stageFor(writer) }));
  machine.replica.setJournals(() => new RecordTable(changes, DiskTable.record, 0, actors));
  const keys = Array.from({ length: Math.ceil(12e6 / bytes) }, (_, i) => `key:${i}`);
  for (const key of keys) applyOn(machine, [requestOf(['set', key, Buffer.alloc(bytes, key)])]);
  changes.release();
  const batch = writer.take();
  const content = (): Buffer => Buffer.concat([...chunksOf(batch, 0, batch.byteLength, 1 << 20)]);
  const before = content();
  applyOn(machine, [requestOf(['del', ...keys])]);
  for (const key of keys) applyOn(machine, [requestOf(['set', key, Buffer.alloc(bytes)])]);
  expect(before.length).toBeGreaterThan(12e6);
  expect(content().equals(before)).toBe(true);
});
