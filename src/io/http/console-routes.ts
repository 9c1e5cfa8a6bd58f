import { readdirSync, readFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { extname } from 'node:path';
import type { ReplicaVersion } from '../../commands/ports/replication.ts';
import { keyViewOf, parseKey } from '../../node/console/key-view.ts';
import { overviewOf } from '../../node/console/overview.ts';
import { redisCliOf } from '../../node/console/shell-commands.ts';
import { databasesIn } from '../../protocol/redis/databases.ts';
import { PACKAGE_ROOT } from '../package-root.ts';
import { type Exchange, type Routes, respondText } from './route.ts';

const FOLDER = new URL('console/', PACKAGE_ROOT);
const TYPES: Readonly<Record<string, string>> = { '.html': 'text/html', '.css': 'text/css', '.js': 'text/javascript' };

interface PageFile {
  /** The URL path. */
  readonly path: string;
  readonly type: string;
  readonly body: string;
}

/** The page runs only its own scripts, talks only to its node, and cannot turn a string into markup. */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  'img-src data:',
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ');

/** The static page, which needs no login, and the two JSON routes that it polls. */
export const CONSOLE_ROUTES: Routes = {
  ...Object.fromEntries(
    readPage().map(({ path, type, body }) => [path, ({ response }: Exchange) => send(response, type, body)]),
  ),
  '/console/overview': serveOverview,
  '/console/key': serveKey,
};

async function serveOverview({ node, response, authenticate }: Exchange): Promise<void> {
  const user = authenticate();
  if (user === undefined) return;
  const may = (command: string): boolean => user.may(argsOf(command));
  if (!may('INFO') || !may('COTERIE NODES'))
    return respondText(response, 403, 'The console needs a user who may run INFO and COTERIE NODES.');
  // Members do not report the database of a slow command.
  const maySeeSlowCommands = node.server
    .keyspaces()
    .flatMap(databasesIn)
    .every(db => user.mayObserve(argsOf('SLOWLOG GET'), db));
  const reader = { ...user, maySeeSlowCommands };
  await new Promise<void>(resolve => node.reports.refresh(resolve));
  sendJson(response, overviewOf(node, reader));
}

/** `?db=1&key=user:1` */
async function serveKey({ node: { server }, response, url, authenticate }: Exchange): Promise<void> {
  const user = authenticate();
  if (user === undefined) return;
  const db = server
    .keyspaces()
    .flatMap(databasesIn)
    .find(each => `${each}` === url.searchParams.get('db'));
  const text = url.searchParams.get('key');
  if (db === undefined || text === null) return respondText(response, 400, 'Expected the db of a keyspace, and a key.');
  const key = parseKey(text);
  if (!user.may([...argsOf('COTERIE EXPLAIN'), key], db))
    return respondText(response, 403, `This user may not run COTERIE EXPLAIN on this key in database ${db}.`);
  if (server.membership.cluster === undefined) return respondText(response, 503, 'This node is not in a cluster yet.');
  const redisCli = `${redisCliOf(server.membership.self.client, user, server)} -n ${db}`;
  const versions = await new Promise<readonly ReplicaVersion[]>(resolve => server.explain(db, key, 'version', resolve));
  sendJson(response, keyViewOf(key, versions, server.wallMs(), redisCli));
}

function argsOf(command: string): readonly Buffer[] {
  return command.split(' ').map(arg => Buffer.from(arg));
}

function sendJson(response: ServerResponse, value: object): void {
  send(response, 'application/json', JSON.stringify(value));
}

function send(response: ServerResponse, type: string, body: string): void {
  response.writeHead(200, {
    'content-type': `${type}; charset=utf-8`,
    'content-length': Buffer.byteLength(body),
    'content-security-policy': CONTENT_SECURITY_POLICY,
    'referrer-policy': 'no-referrer',
    'cache-control': 'no-store',
  });
  response.end(body);
}

/**
 * Reads the static files in `console/`, beside `package.json`. They are read at startup, so they still match this
 * process after an upgrade replaces them.
 */
function readPage(): readonly PageFile[] {
  return readdirSync(FOLDER).flatMap(name => {
    const type = TYPES[extname(name)];
    if (type === undefined) return [];
    const path = name === 'index.html' ? '/' : `/console/${name}`;
    return [{ path, type, body: readFileSync(new URL(name, FOLDER), 'utf8') }];
  });
}
