import { RdbReader } from '../../../io/rdb/rdb-reader.ts';
import { importFile } from '../import-file.ts';
import { drain } from '../importer.ts';

/** The number of keys that an RDB file has in the source databases of a map. @throws RdbFormatError */
export async function countKeys(file: AsyncIterable<Buffer>, databases: ReadonlyMap<number, number>): Promise<number> {
  let keys = 0;
  await importFile(new RdbReader(file), {
    async add({ db }, value) {
      if (databases.has(db)) keys++;
      if ('parts' in value) await drain(value.parts);
    },
    async addLibrary() {},
    omit() {},
    mapFieldExpiry: atMs => atMs,
  });
  return keys;
}
