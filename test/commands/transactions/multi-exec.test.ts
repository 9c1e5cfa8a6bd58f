import { describe, expect, it } from 'vitest';
import { Client, newClient } from '../../node/linked-nodes.ts';
import { Nodes } from '../../node/test-nodes.ts';

const partOfBlock = (text: string): Buffer => Buffer.alloc(8192, text).subarray(0, text.length);

describe('A transaction outside of a strong keyspace', () => {
  it('watches no keys, and the error names the database that does', () => {
    expect(newClient().run('WATCH', 'k')).toBe(
      '-ERR WATCH needs a strong keyspace, which is linearizable: SELECT 3, or start the nodes with --preset redis\r\n',
    );
  });

  it('rejects SELECT of a strong keyspace, where it would not be atomic', () => {
    const client = newClient();
    client.run('MULTI');
    expect(client.run('SELECT', '3')).toBe(
      '-ERR SELECT 3 cannot run in a transaction: it would not be atomic. Send it before MULTI\r\n',
    );
    expect(client.run('SELECT', '1')).toBe('+QUEUED\r\n');
    expect(client.run('EXEC')).toMatch(/^-EXECABORT /);
  });

  it('rejects subscriptions', () => {
    const client = newClient();
    client.run('MULTI');
    expect(client.run('SUBSCRIBE', 'news')).toBe('-ERR SUBSCRIBE cannot run in a transaction\r\n');
    expect(client.run('EXEC')).toMatch(/^-EXECABORT /);
  });

  it('has at most as many bytes as a reply, and above that runs nothing', () => {
    const client = newClient({ maxReplyBytes: 1000 });
    client.run('MULTI');
    expect(client.run('SET', 'k', 'v')).toBe('+QUEUED\r\n');
    expect(client.run('SET', 'k', 'x'.repeat(500))).toBe(
      '-ERR the commands of a transaction have at most 1000 bytes\r\n',
    );
    expect(client.run('EXEC')).toMatch(/^-EXECABORT /);
    expect(client.run('GET', 'k')).toBe('$-1\r\n');
  });

  it('does not keep a block of requests in memory for each short command', () => {
    const client = newClient();
    client.run('MULTI');
    const keys = Array.from({ length: 1000 }, (_, i) => `k${i}`);
    for (const key of keys) client.run('SET', partOfBlock(key), partOfBlock('v'));
    const { commands } = client.session.connection.transaction!;
    expect(commands.map(args => args.join(' '))).toEqual(keys.map(key => `SET ${key} v`));
    const blocks = new Set(commands.map(([, key]) => key!.buffer));
    expect([...blocks].reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThan(1 << 20);
  });

  it('shows in CLIENT LIST', () => {
    const client = newClient();
    client.run('MULTI');
    client.run('GET', 'k');
    expect(new Client(client.nodes, 'n1').run('CLIENT', 'LIST')).toMatch(/ flags=x .* multi=1 /);
  });

  it('runs nothing if MULTI was refused because the cluster is not bootstrapped', () => {
    const nodes = new Nodes({ expectNodes: 1, alone: true });
    nodes.add('n1');
    const client = new Client(nodes, 'n1');
    expect(client.run('MULTI')).toMatch(/^-CLUSTERDOWN /);
    nodes.advance(100);
    client.run('SET', 'k', 'v');
    expect(client.run('EXEC')).toMatch(/^-EXECABORT /);
    expect(client.run('GET', 'k')).toBe('$-1\r\n');
  });
});
