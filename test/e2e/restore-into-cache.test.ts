import { expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../src/index.ts';
import { type Reply, type Request, RespConnection } from '../../src/tools/redis-client/resp-client.ts';
import { RestoreTarget } from '../../src/tools/restore/restore-target.ts';
import { collectionPart } from '../../src/tools/value-parts.ts';
import { ValueRestorer } from '../../src/tools/value-restorer.ts';
import { SLOW } from '../support/long.ts';

const TIMEOUT_MS = 60_000;

it('a restore into a cache that is not strong leaves no part of an evicted collection', SLOW, async () => {
  const node = await startNode({ port: 0, 'log-level': 'silent', 'maxmemory-policy': 'allkeys-random' });
  onTestFinished(() => node.stop());
  const connection = new RespConnection({ host: '127.0.0.1', port: node.client.port });
  onTestFinished(() => connection.close());
  let evictions = 0;
  const send = async (requests: readonly Request[]): Promise<readonly Reply[]> => {
    if (requests.flat().includes('last') && evictions-- > 0) await connection.send([['DEL', 'set']], TIMEOUT_MS);
    return connection.send(requests, TIMEOUT_MS);
  };
  const target = await RestoreTarget.over({ send, close: () => {} }, 'the node');
  await target.select(0);
  const set = { type: 'set', parts: [collectionPart('set', [['first']]), collectionPart('set', [['last']])] } as const;
  const restoreWith = async (count: number): Promise<readonly unknown[]> => {
    evictions = count;
    const failure = await new ValueRestorer(target).restore(Buffer.from('set'), set, undefined);
    return [failure?.kind, await target.request(['SCARD', 'set'])];
  };
  expect([await restoreWith(1), await restoreWith(100)]).toEqual([
    [undefined, 2],
    ['unfit', 0],
  ]);
  await target.finish();
  expect(target.restored.get(0)).toBe(1);
});
