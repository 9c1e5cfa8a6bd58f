/** Programs for `cluster-view.test.ts`. The argument selects the library. */
import { createInterface } from 'node:readline';
import { Cluster } from 'ioredis';
import { createCluster } from 'redis';

interface Client {
  set(key: string): Promise<unknown>;
  scans(pattern: string): Promise<readonly AsyncIterable<readonly string[]>[]>;
}

const url = `redis://127.0.0.1:${process.env['PORT']}`;

function ioredis(): Client {
  const client = new Cluster([url]).on('error', console.error);
  return {
    set: key => client.set(key, 'v'),
    scans: async match => client.nodes('master').map(node => node.scanStream({ match, count: 1000 })),
  };
}

async function nodeRedis(): Promise<Client> {
  const client = await createCluster({ rootNodes: [{ url }] })
    .on('error', console.error)
    .connect();
  return {
    set: key => client.set(key, 'v'),
    scans: MATCH =>
      Promise.all(
        client.masters.map(async node => (await client.nodeClient(node)).scanIterator({ MATCH, COUNT: 1000 })),
      ),
  };
}

const client = process.argv[2] === 'ioredis' ? ioredis() : await nodeRedis();
for await (const prefix of createInterface({ input: process.stdin })) {
  try {
    for (let i = 0; i < Number(process.env['KEYS']); i++) await client.set(prefix + i);
    const found: string[] = [];
    for (const scan of await client.scans(`${prefix}*`)) for await (const keys of scan) found.push(...keys);
    console.log(found.join(' '));
  } catch (error) {
    console.log(`error ${error}`);
  }
}
