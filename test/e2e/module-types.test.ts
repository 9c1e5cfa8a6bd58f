// @module-tag slow
import { createClient } from 'redis';
import { expect, it, onTestFinished } from 'vitest';
import { run } from '../cli/server-process.ts';
import { until } from '../support/until.ts';
import { sharedCluster } from './test-cluster.ts';

const cluster = sharedCluster(1);
async function connect(options: { emitInvalidate?: true; username?: string; password?: string } = {}) {
  const client = createClient({ ...options, url: `redis://127.0.0.1:${cluster.port}/3`, RESP: 3 });
  onTestFinished(() => client.destroy());
  return client.connect();
}

it('a change to a large document is published, invalidates a cache, and aborts a transaction', async () => {
  const [writer, subscriber, reader] = [await connect(), await connect(), await connect({ emitInvalidate: true })];
  const events: string[] = [];
  await writer.json.set('doc', '$', { list: Array(200_000).fill('some text'), n: 1 });
  await writer.configSet('notify-keyspace-events', 'Kd');
  await subscriber.subscribe('__keyspace@3__:doc', event => events.push(event));
  reader.on('invalidate', key => events.push(`invalidate ${key}`));
  await reader.watch('doc');
  expect(await reader.json.get('doc', { path: '$.n' })).toEqual([1]);
  await writer.json.numIncrBy('doc', '$.n', 1);
  await expect(reader.multi().json.del('doc').exec()).rejects.toThrow('watched keys');
  await writer.json.forget('doc');
  await until('the events', () => events.length === 3);
  expect(events.sort()).toEqual(['invalidate doc', 'json.del', 'json.numincrby']);
});

it('permissions apply by category, and to every key', async () => {
  await run(cluster.port, 'ACL SETUSER u on >p ~a* +@json +@connection');
  const user = await connect({ username: 'u', password: 'p' });
  const setAll = (...keys: string[]) => user.json.mSet(keys.map(key => ({ key, path: '$', value: 1 })));
  expect(await setAll('a1', 'a2')).toBe('OK');
  await expect(setAll('a1', 'b')).rejects.toThrow('NOPERM');
  await expect(user.bf.add('a3', 'x')).rejects.toThrow('NOPERM');
});

it('the modules are announced, and other keyspaces say where they work', async () => {
  const client = await connect();
  expect(await client.info('modules')).toMatch(/^module:name=ReJSON,ver=80800,.*\r\nmodule:name=bf,/m);
  expect(await client.sendCommand(['COMMAND', 'LIST', 'FILTERBY', 'MODULE', 'bf'])).toHaveLength(11);
  await client.select(0);
  await expect(client.json.get('k')).rejects.toThrow('SELECT 3');
  await expect(client.bf.add('k', 'x')).rejects.toThrow('SELECT 3');
});
