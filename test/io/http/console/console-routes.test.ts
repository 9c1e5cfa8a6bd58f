import { createServer } from 'node:http';
import { describe, expect, it, onTestFinished } from 'vitest';
import { CONSOLE_ROUTES } from '../../../../src/io/http/console-routes.ts';
import { listen } from '../../../../src/io/listen.ts';
import type { Node } from '../../../../src/node/node.ts';
import type { Overview } from '../../../../src/node/reporting/views.ts';
import { alone, restart } from '../../../node/nodes-with-disks.ts';
import { SLOW } from '../../../support/long.ts';

/** Whether the HTTP user may run this command line in this database. Undefined if authentication fails. */
type Permissions = ((line: string, db: number | undefined) => boolean) | undefined;

const ALL: Permissions = () => true;

async function get(path: string, permissions: Permissions, node: Node = alone().nodes.get('n1')!): Promise<Response> {
  const server = createServer((request, response) => {
    const url = new URL(request.url!, 'http://node');
    const authenticate = () => {
      if (permissions === undefined) return void response.writeHead(401).end();
      return {
        name: 'default',
        hasLoggedIn: true,
        may: (args: readonly Buffer[], db?: number) => permissions(args.join(' '), db),
        mayObserve: (args: readonly Buffer[], db: number) => permissions(args.join(' '), db),
      };
    };
    CONSOLE_ROUTES[url.pathname]!({ request, response, url, node, authenticate });
  });
  const { port } = await listen(server, { host: '127.0.0.1', port: 0 }, () => {});
  onTestFinished(() => void server.close().closeAllConnections());
  return fetch(`http://127.0.0.1:${port}${path}`);
}

describe('The routes of the console', () => {
  it('serve the page without authentication, and forbid inline scripts and other origins', async () => {
    const { status, headers } = await get('/', undefined);
    expect([status, headers.get('content-type')]).toEqual([200, 'text/html; charset=utf-8']);
    expect(headers.get('content-security-policy')).toMatch(/^default-src 'none'; script-src 'self';/);
    expect(headers.get('content-security-policy')).not.toContain('unsafe');
  });

  it.each<[string, number, string, Permissions]>([
    ['/console/overview', 401, 'a stranger', undefined],
    ['/console/overview', 403, 'a user without INFO', line => line !== 'INFO'],
    ['/console/overview', 403, 'a user without COTERIE NODES', line => line !== 'COTERIE NODES'],
    ['/console/key?db=1&key=a', 401, 'a stranger', undefined],
    ['/console/key?db=1&key=a', 200, 'a user of just that key', (line, db) => line === 'COTERIE EXPLAIN a' && db === 1],
    ['/console/key?db=0&key=a', 403, 'a user of another database', (_, db) => db === 1],
    ['/console/key?db=1&key="\\x61"', 403, 'a user without the key a', line => line !== 'COTERIE EXPLAIN a'],
    ['/console/key?db=9&key=a', 400, 'anybody', ALL],
    ['/console/key?db=&key=a', 400, 'anybody', ALL],
    ['/console/key?db=1', 400, 'anybody', ALL],
  ])('answer %s with %i to %s', async (path, status, _, permissions) => {
    expect((await get(path, permissions)).status).toBe(status);
  });

  it('leave out the slow commands for a user without SLOWLOG GET in every database', SLOW, async () => {
    const slowFor = async (permissions: Permissions) =>
      ((await (await get('/console/overview', permissions)).json()) as Overview).slow;
    expect(await slowFor(ALL)).toEqual([]);
    expect(await slowFor(line => line !== 'SLOWLOG GET')).toBeUndefined();
    expect(await slowFor((line, db) => line !== 'SLOWLOG GET' || db === 0)).toBeUndefined();
  });

  it('answer while the node reads its disk', async () => {
    const node = restart(alone(), 'n1');
    const { diagnosis } = (await (await get('/console/overview', ALL, node)).json()) as Overview;
    expect(diagnosis.problems[0]!.title).toBe('n1 is not in a cluster: it is reading its disk');
    expect((await get('/console/key?db=0&key=a', ALL, node)).status).toBe(503);
  });
});
