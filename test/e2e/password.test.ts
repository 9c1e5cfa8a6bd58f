import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { sendRaw } from '../support/clients.ts';
import { SLOW } from '../support/long.ts';
import { retried, until } from '../support/until.ts';
import { TestCluster, type TestNode } from './test-cluster.ts';

const PASSWORD = 'open sesame';

/** Everything the node sends in reply to these bytes until it closes the connection. */
const repliesTo = (port: number, bytes: string): Promise<string> => text(sendRaw(port, bytes));

describe('a node with a password', () => {
  const cluster = new TestCluster();
  let node: TestNode;

  beforeAll(async () => {
    await cluster.create(1, ['--auth-timeout', '10m'], { env: { COTERIE_PASSWORD: PASSWORD } });
    node = cluster.nodes[0]!;
    node.start();
    const client = node.connect(0, { password: PASSWORD });
    await retried(() => client.set('k', 'v')).finally(() => client.disconnect());
  });
  afterAll(() => cluster.close());

  it('serves only the commands needed to authenticate', async () => {
    expect(await repliesTo(node.port, 'GET k\r\nAUTH wrong\r\nAUTH open\\ sesame\r\nQUIT\r\n')).toBe(
      '-NOAUTH Authentication required.\r\n' +
        '-WRONGPASS invalid username-password pair or user is disabled.\r\n' +
        '-WRONGPASS invalid username-password pair or user is disabled.\r\n' +
        '+OK\r\n',
    );
    expect(await repliesTo(node.port, `AUTH "${PASSWORD}"\r\nGET k\r\nQUIT\r\n`)).toBe('+OK\r\n$1\r\nv\r\n+OK\r\n');
  });

  it('accepts at most 10 arguments and 16 KB from an unauthenticated client', async () => {
    expect(await repliesTo(node.port, '*11\r\n')).toBe('-ERR Protocol error: unauthenticated multibulk length\r\n');
    expect(await repliesTo(node.port, '*2\r\n$16385\r\n')).toBe('-ERR Protocol error: unauthenticated bulk length\r\n');
  });

  it('accepts a large command that is pipelined after AUTH', async () => {
    const large = 'x'.repeat(100_000);
    const pipeline = `AUTH "${PASSWORD}"\r\n*3\r\n$3\r\nSET\r\n$5\r\nlarge\r\n$100000\r\n${large}\r\nSTRLEN large\r\nQUIT\r\n`;
    expect(await repliesTo(node.port, pipeline)).toBe('+OK\r\n+OK\r\n:100000\r\n+OK\r\n');
  });

  it('closes a connection that does not authenticate in time', SLOW, async () => {
    await node.end('SIGKILL');
    node.start(['--auth-timeout', '1s']);
    await until('the node listens', () => node.output.includes('bootstrapped the cluster'));
    const startMs = performance.now();
    expect(await repliesTo(node.port, 'PING\r\n')).toBe('-NOAUTH Authentication required.\r\n');
    expect(performance.now() - startMs).toBeGreaterThan(500);
  });

  it('never writes the password to its log', () => {
    expect(node.output).not.toContain(PASSWORD);
    expect(node.output).toContain('listening');
  });
});
