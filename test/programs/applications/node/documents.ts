// LangChain's vector store and Redis OM. Reports what searches find on each other node. Both use node-redis 4, which has
// no Sentinel client, so they write through a follower.

import { hash } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { RedisVectorStore } from '@langchain/redis';
import { Repository, Schema } from 'redis-om';
import { createClient, VectorAlgorithms } from 'redis4';

const WRITES_PER_HALF = 20;

type Client = ReturnType<typeof createClient>;

interface Library {
  write(text: string): Promise<unknown>;
  finds(text: string): Promise<boolean>;
}

const embed = (text: string): number[] => Array.from(hash('sha256', text, 'buffer'), byte => byte - 128);

async function vectorStore(redisClient: Client): Promise<Library> {
  const store = new RedisVectorStore(
    { embedQuery: async text => embed(text), embedDocuments: async texts => texts.map(embed) },
    // The default, HNSW, may miss a neighbour.
    { redisClient, indexName: 'pages', indexOptions: { ALGORITHM: VectorAlgorithms.FLAT, DISTANCE_METRIC: 'COSINE' } },
  );
  return {
    write: text =>
      store.addDocuments([{ pageContent: text, metadata: { by: 'Augusta Ada King' } }], {
        keys: [`doc:pages:${text}`],
      }),
    finds: async text => (await store.similaritySearch(text, 1, ['ada']))[0]?.pageContent === text,
  };
}

async function repository(client: Client, dataStructure: 'HASH' | 'JSON'): Promise<Library> {
  const fields = {
    name: { type: 'string' },
    body: { type: 'text' },
    tags: { type: 'string[]' },
    isOpen: { type: 'boolean' },
    due: { type: 'date', sortable: true },
    place: { type: 'point' },
  } as const;
  const notes = new Repository(new Schema(dataStructure, fields, { dataStructure }), client);
  await notes.createIndex();
  const place = { longitude: 13.4, latitude: 52.5 };
  return {
    write: name => notes.save({ name, body: 'Feeding cats', tags: ['a', 'b c'], isOpen: true, due: new Date(), place }),
    async finds(name) {
      const search = notes.search().where('name').equals(name).and('body').matches('cat').and('tags').contains('b c');
      search.and('isOpen').true().and('due').after(0);
      search.and('place').inRadius(circle => circle.origin(place).radius(1).km);
      return (await search.sortDescending('due').returnAll()).length === 1;
    },
  };
}

/** A failed write is not repeated, so no retry can hide a loss. @returns the texts that were acknowledged. */
async function writeWhile({ write }: Library, prefix: string, goesOn: (count: number) => boolean): Promise<string[]> {
  const acknowledged: string[] = [];
  for (let i = 0; goesOn(acknowledged.length); i++) {
    try {
      await write(`${prefix}-${i}`);
      acknowledged.push(`${prefix}-${i}`);
    } catch (error) {
      // LangChain takes any failure of `FT.INFO` for a missing index.
      if (!/UNAVAILABLE|INDETERMINATE|Index already exists/.test(String(error))) throw error;
      await wait(100);
    }
  }
  return acknowledged;
}

const nodes: Record<string, Library>[] = [];
for (const address of process.env['OTHER_NODES']!.split(',')) {
  const client = await createClient({ url: `redis://${address}` })
    .on('error', console.error)
    .connect();
  nodes.push({
    langchain: await vectorStore(client),
    om_hashes: await repository(client, 'HASH'),
    om_json: await repository(client, 'JSON'),
  });
}
const writeAll = (prefix: string, goesOn = (count: number) => count < WRITES_PER_HALF): Promise<string[][]> =>
  Promise.all(Object.values(nodes[0]!).map(library => writeWhile(library, prefix, goesOn)));

console.log('ready');
await once(process.stdin, 'data');
const phases = [await writeAll('before')];
let hasLeaderDied = false;
process.stdin.once('data', () => (hasLeaderDied = true));
console.log('half');
phases.push(await writeAll('during', () => !hasLeaderDied), await writeAll('after'));

const missing = Object.keys(nodes[0]!).map(async (name, i) => {
  const texts = [...phases.flatMap(phase => phase[i]!), 'unwritten'];
  const found = await Promise.all(nodes.map(node => Promise.all(texts.map(node[name]!.finds))));
  return [name, found.map(isFound => texts.filter((_, at) => !isFound[at]))];
});
console.log(JSON.stringify(Object.fromEntries(await Promise.all(missing))));
