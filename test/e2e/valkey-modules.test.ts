// @module-tag slow

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { RdbFileOutput } from '../../src/protocol/rdb/file-output.ts';
import { MODULE_VALUE, type ModuleOutput, moduleValueParts } from '../../src/protocol/rdb/module-values.ts';
import { configuredServer } from '../cli/configured-servers.ts';
import { coterie } from '../cli/coterie-process.ts';
import { run } from '../cli/server-process.ts';

const varint = (value: number): number[] => (value < 128 ? [value] : [(value & 127) | 128, ...varint(value >>> 7)]);

/** A message of Protocol Buffers. */
function message(...fields: readonly (readonly [number, number | string | Buffer])[]): Buffer {
  return Buffer.concat(
    fields.flatMap(([field, value]) =>
      typeof value === 'number'
        ? [Buffer.of(field << 3, ...varint(value))]
        : [Buffer.of((field << 3) | 2, ...varint(value.length)), Buffer.from(value)],
    ),
  );
}

const attribute = (name: string, path: string, type: number, options = message()) =>
  [6, message([1, name], [2, path], [3, message([type, options])])] as const;

/** A section with a JSON index of database 1, and one supplement. */
function section(name: string, ...attributes: readonly (readonly [number, Buffer])[]): Buffer[] {
  const schema = message([1, name], [2, 'doc:'], [3, 2], ...attributes, [8, 1]);
  return [message([1, 1], [2, 1], [3, schema]), message([1, 1]), message([1, 'content']), Buffer.alloc(0)];
}

function partsOf(name: string, version: number, fields: readonly (bigint | Buffer)[]): Buffer {
  const outputs = fields.flatMap((field): ModuleOutput[] =>
    typeof field === 'bigint' ? [field] : [{ stringBytes: field.length }, field],
  );
  return Buffer.concat([...moduleValueParts({ name, version }, outputs)].filter(part => part !== undefined));
}

function fileWith(sections: readonly Buffer[], hasFilter = false): Buffer {
  const file = new RdbFileOutput(11);
  file.beginKey(1, Buffer.from('doc:1'), undefined, MODULE_VALUE);
  file.value.raw(partsOf('ReJSON-RL', 3, [Buffer.from('{"n":5,"t":"a|B","v":[1,0]}')]));
  if (hasFilter) {
    file.beginKey(1, Buffer.from('seen'), undefined, MODULE_VALUE);
    file.value.raw(partsOf('bloomfltr', 1, [1n, 2n, Buffer.alloc(40)]));
  }
  file.value.raw(Buffer.concat([Buffer.of(247), partsOf('Vk-Search', 1, [2n, 0x1_00_00n, 2n, ...sections])]));
  return Buffer.from(file.finish());
}

const SECTIONS = [
  ...section('words', attribute('t', '$.t', 4)),
  ...section(
    'items',
    attribute('n', '$.n', 2),
    attribute('t', '$.t', 3, message([1, '|'], [2, 1])),
    attribute('v', '$.v', 1, message([1, 2], [3, 3], [4, 1], [6, message([1, 12], [2, 200], [3, 20])])),
  ),
];

it("a first load takes Valkey's documents and indexes, and names the index with TEXT", async () => {
  const server = await configuredServer();
  writeFileSync(join(server.dir, 'dump.rdb'), fileWith(SECTIONS));
  await server.start().ready();
  expect(server.output).toMatch(/not loaded: search index \\"words\\" of database 1 \(Valkey splits/);
  const queries = ['@t:{B}', '@t:{b}', '@n>4'].map(query => `FT.SEARCH items ${query} NOCONTENT DIALECT 2`);
  const [, info, ...found] = await run(server.port, 'SELECT 1', 'FT.INFO items', ...queries);
  expect(found).toEqual([[1, 'doc:1'], [0], [1, 'doc:1']]);
  expect(String(info)).toMatch(/HNSW.*FLOAT32.*dim,2.*COSINE.*M,12.*ef_construction,200.*ef_runtime,20/);
});

it("an import loads the rest, and says why it leaves out Valkey's Bloom filters and a damaged definition", async () => {
  const server = await configuredServer();
  await server.start().ready();
  const path = join(server.dir, 'valkey.rdb');
  writeFileSync(path, fileWith([...SECTIONS.slice(4), Buffer.of(0x1a, 100)], true));
  const { status, stderr } = await coterie(['import', '-p', `${server.port}`, path]);
  expect(status).toBe(1);
  expect(stderr).toMatch(/1 Bloom filters of Valkey \(their hash functions differ.*such as "seen"/);
  expect(stderr).toContain('the search indexes of Valkey after the first 1 (it ends too early)');
  expect(await run(server.port, 'SELECT 1', 'FT.SEARCH items * NOCONTENT')).toEqual(['OK', [1, 'doc:1']]);
});
