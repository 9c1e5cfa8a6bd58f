import { connect } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { until } from '../support/until.ts';
import { sharedCluster } from './test-cluster.ts';

describe('CLIENT LIST', () => {
  const cluster = sharedCluster(1);

  it('shows what a command waits for, and only while it waits', async () => {
    const [admin, client] = [cluster.client(0), cluster.client(0)];
    await Promise.all([admin.select(3), client.select(3)]);
    const id = await client.client('ID');
    const reason = async () => /\bwait=(\w+)/.exec(String(await admin.client('LIST', 'ID', id)))?.[1];

    const replies = Promise.all([client.blpop('jobs', 0), client.get('k')]);
    await until('the GET waits', async () => (await reason()) === 'order');
    await admin.rpush('jobs', 'job');
    expect([await replies, await reason()]).toEqual([[['jobs', 'job'], null], undefined]);

    await admin.client('PAUSE', 600_000, 'WRITE');
    const written = client.set('k', 'v');
    await until('the SET waits', async () => (await reason()) === 'pause');
    await admin.client('UNPAUSE');
    expect([await written, await reason()]).toEqual(['OK', undefined]);
    expect(await client.client('INFO')).not.toContain('wait=');
  });

  it('shows a client that does not read its replies', async () => {
    const admin = cluster.client(0);
    await admin.set('large', 'x'.repeat(1 << 20));
    const socket = connect(cluster.port, '127.0.0.1').pause();
    onTestFinished(() => void socket.destroy());
    socket.write(`CLIENT SETNAME slow\r\n${'GET large\r\n'.repeat(200)}`);
    const line = async () => /^.* name=slow .*$/m.exec(String(await admin.client('LIST')))?.[0];
    await until('a GET waits', async () => (await line())?.endsWith(' wait=replies') === true);
    socket.resume();
    await until('all have run', async () => (await line())!.includes(' qbuf=0 '));
    expect(await line()).not.toContain('wait=');
  });
});
