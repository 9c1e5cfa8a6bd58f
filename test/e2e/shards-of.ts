import { fieldOf, type Reply } from '../../src/tools/redis-client/resp-client.ts';
import { run } from '../cli/server-process.ts';
import { until } from '../support/until.ts';

/** A field of `COTERIE SHARDS 0`. */
export async function shardsField(port: number, name: string): Promise<Reply | undefined> {
  return fieldOf((await run(port, 'COTERIE SHARDS 0'))[0]!, name);
}

export function untilShards(port: number, count: number): Promise<void> {
  return until(
    `the keyspace has ${count} shards`,
    async () =>
      ((await shardsField(port, 'shards')) as Reply[]).length === count &&
      (await shardsField(port, 'slots-to-move')) === 0,
  );
}

export async function reshard(port: number, count: number): Promise<void> {
  await until('the resharding has begun', async () => (await run(port, `COTERIE RESHARD 0 ${count}`))[0] === 'OK');
  await untilShards(port, count);
}
