import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createCommandTable } from '../../../src/commands/all-commands.ts';
import type { KeyedDatabase } from '../../../src/engine/database.ts';
import { DEFAULT_HTTP_LIMITS, type HttpLimits, HttpServer } from '../../../src/io/http/http-server.ts';
import { whyNotReady } from '../../../src/io/http/readiness.ts';
import type { Routes } from '../../../src/io/http/route.ts';
import type { Node } from '../../../src/node/node.ts';
import { MIRROR, QUORUM } from '../../dynamo/test-network.ts';
import { FOUR_KEYSPACES } from '../../node/metrics/scraped.ts';
import { alone, restart, run } from '../../node/nodes-with-disks.ts';
import { Nodes, three } from '../../node/test-nodes.ts';
import { STRONG } from '../../strong/strong-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { until } from '../../support/until.ts';

const ROUTES: Routes = {
  '/': ({ authenticate, response }) => void (authenticate() && response.end('console')),
  '/throws': () => {
    throw new Error('bug');
  },
  '/rejects': () => Promise.reject(new Error('bug')),
  '/ends-twice': ({ response }) => void response.end('first').end('second'),
  '/stalls': ({ response }) => void response.write('half'),
};

const single = (password = ''): Node => alone({ password }).nodes.get('n1')!;
const basic = (pair: string) => ({ authorization: `Basic ${Buffer.from(pair).toString('base64')}` });

async function serve(node: Node | undefined, limits: Partial<HttpLimits> = {}) {
  const logged: string[] = [];
  const say = (event: string) => void logged.push(event);
  const log = { info: say, warn: say, error: say };
  const server = new HttpServer({ host: '127.0.0.1', port: 0 }, log, { ...DEFAULT_HTTP_LIMITS, ...limits }, ROUTES);
  const { port } = await server.listen();
  onTestFinished(() => server.close());
  if (node !== undefined) server.serve(node);
  const request = (path: string, init?: RequestInit) => fetch(`http://127.0.0.1:${port}${path}`, init);
  const open = (): Socket => connect(port, '127.0.0.1').on('error', () => {});
  return {
    logged,
    request,
    open,
    /** @returns the status and the body. */
    async get(path: string, init?: RequestInit): Promise<string> {
      const response = await request(path, init);
      return `${response.status} ${await response.text()}`;
    },
    /** @returns all that arrives until the server closes the connection. */
    send(text: string): Promise<string> {
      let received = '';
      const socket = open().on('data', data => {
        received += data;
      });
      socket.write(text);
      return new Promise(resolve => socket.on('close', () => resolve(received)));
    },
  };
}

describe('The HTTP port', () => {
  it('answers an unknown path and another method with one line', async () => {
    const { get, request } = await serve(single());
    expect(await get('/constructor')).toMatch(/^404 .+\n$/);
    expect(await get('/metrics', { method: 'POST', body: 'x' })).toMatch(/^405 .+\n$/);
    expect((await request('/livez', { method: 'DELETE' })).headers.get('allow')).toBe('GET, HEAD');
  });

  it('answers HEAD with the headers of GET', async () => {
    const response = await (await serve(single())).request('/metrics', { method: 'HEAD' });
    expect(response.headers.get('content-type')).toBe('text/plain; version=0.0.4; charset=utf-8');
    expect([response.status, await response.text()]).toEqual([200, '']);
  });

  it('refuses long headers, what is not HTTP, and a target that is no URL', async () => {
    const { send } = await serve(single());
    expect(await send(`GET /livez HTTP/1.1\r\nHost: a\r\nX: ${'x'.repeat(17_000)}\r\n\r\n`)).toMatch(/^HTTP\S+ 431/);
    expect(await send('*1\r\n$4\r\nPING\r\n')).toMatch(/^HTTP\S+ 400/);
    expect(await send('GET //[ HTTP/1.0\r\n\r\n')).toMatch(/^HTTP\S+ 404/);
  });

  it.each(['', 'GET /livez HTTP/1.1\r\nHost'])('closes a connection that has sent only %j', async text => {
    const { send } = await serve(single(), { requestTimeoutMs: 50 });
    expect(await send(text)).toMatch(/^HTTP\S+ 408/);
  });

  it('closes a connection whose response makes no progress', async () => {
    const { send } = await serve(single(), { stallTimeoutMs: 200 });
    expect(await send('GET /stalls HTTP/1.1\r\nHost: a\r\n\r\n')).toContain('half');
  });

  it('closes the oldest connection above its limit, so that idle ones keep no probe out', async () => {
    const { open, get } = await serve(single(), { maxConnections: 1 });
    const first = open();
    await once(first, 'connect');
    expect(await get('/livez')).toBe('200 ok\n');
    await until('the idle one is closed', () => first.resume().closed);
  });

  it('works on one request of a connection at a time', async () => {
    const { send } = await serve(single());
    const received = await send('GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(100));
    expect(received.match(/^HTTP\S+ \d+/gm)).toEqual(['HTTP/1.1 200', 'HTTP/1.1 503']);
  });

  it('survives routes with bugs, and logs each once', async () => {
    const { get, logged } = await serve(single());
    for (const path of ['/throws', '/throws', '/rejects']) expect(await get(path)).toMatch(/^500 .+\n$/);
    await get('/ends-twice').catch(() => {});
    expect(await get('/livez')).toBe('200 ok\n');
    expect(logged).toHaveLength(3);
  });

  it('lets the node work while it renders a long metrics response', async () => {
    const node = alone({ keyspaces: FOUR_KEYSPACES }).nodes.get('n1')!;
    const commands = createCommandTable().all;
    for (const { db } of FOUR_KEYSPACES) for (const command of commands) node.clients.latencies.of(db, command).add(1);
    const response = await (await serve(node)).request('/metrics');
    // This metric follows the histograms, and is read only when rendering reaches it.
    node.openSession({ id: 1, address: 'c:1', localAddress: 'n:1', queuedBytes: 0, unreadBytes: 0 }, () => {});
    expect(await response.text()).toContain('\ncoterie_clients 1\n');
  });
});

describe('An HTTP client', () => {
  it('needs the password for all but the health paths', async () => {
    const { get } = await serve(single('Zoë:1'));
    for (const path of ['/', '/metrics']) {
      for (const headers of [{}, basic('default:wrong'), basic('other:Zoë:1'), { authorization: 'Bearer Zoë:1' }])
        expect(await get(path, { headers })).toMatch(/^401 .+\n$/);
      for (const user of ['default', '']) expect(await get(path, { headers: basic(`${user}:Zoë:1`) })).toMatch(/^200/);
    }
    expect([await get('/livez'), await get('/readyz')]).toEqual(['200 ok\n', '200 ok\n']);
  });

  it("gets the browser's dialog for metrics, but not for the console", async () => {
    const { request } = await serve(single('secret'));
    expect((await request('/metrics')).headers.get('www-authenticate')).toMatch(/^Basic realm=/);
    expect((await request('/')).headers.has('www-authenticate')).toBe(false);
  });

  it('gets metrics if and only if its user may run INFO', async () => {
    const nodes = alone();
    const node = nodes.nodes.get('n1')!;
    for (const user of ['prometheus on >pw +info', 'app on >pw +@all -info'])
      expect(run(nodes, node, `ACL SETUSER ${user}`, 0, 1_000)).toBe('+OK\r\n');
    const { get } = await serve(node);
    expect(await get('/metrics', { headers: basic('app:pw') })).toMatch(/^403 .*INFO\n$/);
    expect(await get('/metrics', { headers: basic('app:wrong') })).toMatch(/^401/);
    expect(await get('/metrics', { headers: basic('prometheus:pw') })).toContain(
      '\ncoterie_access_denied_total{reason="auth"} 1\n',
    );
  });

  it('with a foreign Host header is served only with a password', async () => {
    const request = `GET /metrics HTTP/1.0\r\nHost: page.example\r\nAuthorization: ${basic(':pw').authorization}\r\n\r\n`;
    expect(await (await serve(single())).send(request)).toMatch(/^HTTP\S+ 403.*set COTERIE_PASSWORD\n$/s);
    expect(await (await serve(single('pw'))).send(request)).toMatch(/^HTTP\S+ 200/);
  });
});

describe('A node is live, but not ready', () => {
  async function expectNotReady(node: Node | undefined, reason: string): Promise<void> {
    const { get } = await serve(node);
    expect([await get('/livez'), await get('/readyz')]).toEqual(['200 ok\n', `503 ${reason}\n`]);
  }

  it('while it opens its disk', () => expectNotReady(undefined, 'it is opening its disk'));

  it('while it reads its disk', () => expectNotReady(restart(alone(), 'n1'), 'it is reading its disk'));

  it('before its cluster is bootstrapped', () =>
    expectNotReady(new Nodes().add('n1'), 'it is not a member of a cluster: 1 of 3 members seen'));

  it('after it has left', SLOW, () => {
    const nodes = three();
    const node = nodes.nodes.get('n3')!;
    node.server.leave('n3', () => {});
    nodes.advance(10_000);
    return expectNotReady(node, 'it is not a member of a cluster');
  });
});

describe('A node that has lost the others', () => {
  /** Probes readiness while advancing the node's time. */
  async function readinessOf(keyspaces: typeof FOUR_KEYSPACES): Promise<string> {
    const nodes = three({ keyspaces });
    const { get } = await serve(nodes.nodes.get('n1'));
    nodes.lost = () => true;
    const time = setInterval(() => nodes.advance(200), 1);
    return get('/readyz').finally(() => clearInterval(time));
  }

  it("is not ready if no keyspace can be read, and reports each one's error", SLOW, async () => {
    expect(await readinessOf([QUORUM, STRONG].map((policy, db) => ({ ...policy, db })))).toMatch(
      /^503 quorum answers UNAVAILABLE .+; strong answers UNAVAILABLE .+\n$/,
    );
  });

  it('is not ready once it is cut off from a strong default keyspace, although another can be read', SLOW, async () => {
    const nodes = three({ keyspaces: [MIRROR, STRONG], defaultKeyspace: STRONG.db, cutOffTimeoutMs: 1_000 });
    const { get } = await serve(nodes.nodes.get('n1'));
    nodes.lost = () => true;
    nodes.advance(10_000);
    expect(await get('/readyz')).toBe('503 this node is cut off from the majority: 1 of 3 voters reachable\n');
  });

  it('is ready if one keyspace can be read', async () => {
    expect(await readinessOf([{ ...QUORUM, db: 0 }, MIRROR])).toBe('200 ok\n');
  });

  it('reports after 5 s that it is not ready, if its reads have not finished', async () => {
    const nodes = three({ keyspaces: [{ ...QUORUM, db: 0 }] });
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const reason = whyNotReady(nodes.nodes.get('n1')!);
    vi.advanceTimersByTime(5_000);
    expect(await reason).toBe('no keyspace has answered in 5000 ms');
  });

  it('shares one read among concurrent probes', async () => {
    const nodes = three({ keyspaces: [{ ...QUORUM, db: 0 }] });
    const node = nodes.nodes.get('n1')!;
    const { get } = await serve(node);
    const reads = vi.spyOn(node.cluster!.databaseOf(0) as KeyedDatabase, 'run');
    const answers = [get('/readyz'), get('/readyz'), get('/readyz')];
    // No message is delivered meanwhile, so the reads wait. A later connection is answered later.
    await get('/livez');
    await until('the reads have begun', () => reads.mock.calls.length > 0);
    nodes.advance(100);
    expect(await Promise.all(answers)).toEqual(Array(3).fill('200 ok\n'));
    expect(reads).toHaveBeenCalledTimes(16);
  });
});
