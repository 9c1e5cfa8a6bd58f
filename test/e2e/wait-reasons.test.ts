import { describe, expect, it } from 'vitest';
import { sharedCluster } from './test-cluster.ts';

describe('CLIENT LIST', () => {
  const cluster = sharedCluster(1);

  it('shows what a command waits for, and only while it waits', async () => {
    const [admin, client] = [cluster.client(0), cluster.client(0)];
    await Promise.all([admin.select(3), client.select(3)]);
    const id = await client.client('ID');
    const reason = async () => /\bwait=(\w+)/.exec(String(await admin.client('LIST', 'ID', id)))?.[1];

    const replies = Promise.all([client.blpop('jobs', 0), client.get('k')]);
    await expect.poll(reason).toBe('order');
    await admin.rpush('jobs', 'job');
    expect([await replies, await reason()]).toEqual([[['jobs', 'job'], null], undefined]);

    await admin.client('PAUSE', 600_000, 'WRITE');
    const written = client.set('k', 'v');
    await expect.poll(reason).toBe('pause');
    await admin.client('UNPAUSE');
    expect([await written, await reason()]).toEqual(['OK', undefined]);
    expect(await client.client('INFO')).not.toContain('wait=');
  });
});
