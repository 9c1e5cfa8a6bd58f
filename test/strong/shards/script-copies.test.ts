import { expect, it } from 'vitest';
import { ByteWriter } from '../../../src/lib/byte-writer.ts';
import { type Catalog, encodeCatalog } from '../../../src/search/schema/catalog.ts';
import { recoverScripts } from '../../../src/strong/machine/shards/script-copies.ts';
import { runOn, testMachine } from '../test-machine.ts';

const CATALOG: Catalog = [{ dbIndex: 0, name: 'index', args: ['SCHEMA', 'tag', 'TAG'], aliases: [] }];

/** A copy without scripts and libraries. */
function copyOf(version: number, catalog?: Catalog): Buffer {
  const out = new ByteWriter();
  out.f64(version);
  out.u32(0);
  out.u32(0);
  if (catalog !== undefined) out.raw(encodeCatalog(catalog));
  return Buffer.from(out.view());
}

it('A recovered root shard loses its indexes to a later copy, but not to a shard that has ignored them', () => {
  const machine = testMachine();
  runOn(machine, ['SET', 'k', 'v']);
  const catalogAfter = (...copies: readonly Buffer[]): Catalog => {
    recoverScripts(
      machine.shard,
      machine.replica,
      copies.map(copy => [copy]),
    );
    return machine.shard.catalog;
  };
  expect(catalogAfter(copyOf(7), copyOf(7, CATALOG))).toEqual(CATALOG);
  expect(catalogAfter(copyOf(7))).toEqual(CATALOG);
  expect(catalogAfter(copyOf(6, []), copyOf(8))).toEqual(CATALOG);
  expect(catalogAfter(copyOf(8, CATALOG), copyOf(9, []), copyOf(10))).toEqual([]);
});
