/** Writers for `resharding.test.ts`. The argument selects the library. */
import { setTimeout } from 'node:timers/promises';
import { Cluster } from 'ioredis';
import { createCluster } from 'redis';

const urls = process.env['NODES']!.split(',').map(address => `redis://${address}`);
const log = (error: unknown): void => console.error(String(error));

const client: { set(key: string, value: string): Promise<unknown> } =
  process.argv[2] === 'ioredis'
    ? new Cluster(urls).on('error', log)
    : await createCluster({ rootNodes: urls.map(url => ({ url })) })
        .on('error', log)
        .connect();
for (let n = 0; ; n++) {
  await client.set(`${process.env['PREFIX']}${n}`, String(n)).then(() => console.log(String(n)), log);
  await setTimeout(20);
}
