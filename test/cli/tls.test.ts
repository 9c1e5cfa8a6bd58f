import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../src/index.ts';
import { type Request, sendRequests } from '../../src/tools/redis-client/resp-client.ts';
import { hasRedisTls, RedisProcess } from '../commands/redis-process.ts';
import { flagsOf } from '../e2e/test-cluster.ts';
import { Authority } from '../io/tls/authority.ts';
import { freePortRange } from '../support/free-ports.ts';
import { SLOW } from '../support/long.ts';
import { DEADLINE_MS, until } from '../support/until.ts';
import { CoterieProcess, coterie, failure } from './coterie-process.ts';

const authority = new Authority();
const foreign = new Authority('foreign');
const FILES = authority.settingsFor('node');
const TLS = authority.clientFlags();
const clientOptions = authority.clientOptions();

describe('with a coterie cluster that accepts only TLS', () => {
  let cluster: CoterieProcess;
  let port: number;
  let node: string[];
  const send = (...requests: Request[]) =>
    sendRequests({ host: '127.0.0.1', port, tls: clientOptions }, requests, DEADLINE_MS);

  beforeAll(async () => {
    port = await freePortRange(4);
    node = ['-p', String(port)];
    const ports = { nodes: 2, port: 'none', 'tls-port': port, 'http-port': port + 2 };
    const settings = { ...FILES, 'tls-cluster': 'yes', 'data-dir': join(authority.directory, 'data') };
    cluster = new CoterieProcess(['cluster', ...flagsOf({ ...ports, ...settings })]);
    await cluster.printed(/Ctrl-C to stop all nodes/);
  });
  afterAll(() => cluster.end('SIGTERM'));

  it('the command that it suggests works', async () => {
    const [, args] = await cluster.printed(/coterie(?: --)? (status .*)$/m);
    expect(await coterie(args!.split(' '))).toMatchObject({
      status: 0,
      stdout: expect.stringContaining(`:${port + 1} `),
    });
  });

  it('each node has a port for HTTP, and the URL of the console is printed', async () => {
    expect(cluster.stdout).toContain(`coterie | Console: http://127.0.0.1:${port + 2}/\n`);
    for (const each of [port + 2, port + 3]) await expect(fetch(`http://127.0.0.1:${each}/`)).resolves.toBeDefined();
  });

  it('status needs no options in the environment of a node, as a health check has it', async () => {
    const env = {
      COTERIE_PORT: 'none',
      COTERIE_TLS_PORT: String(port),
      COTERIE_TLS_CERT_FILE: FILES['tls-cert-file'],
      COTERIE_TLS_KEY_FILE: FILES['tls-key-file'],
    };
    expect(await coterie(['status', '--serving'], env)).toMatchObject({ status: 0, stderr: '' });
  });

  it('backup --all reaches every node, and restore brings a key back', SLOW, async () => {
    await until('a key is set', async () => (await send(['SELECT', '1'], ['SET', 'kept', 'v']))[1] === 'OK');
    const { stdout, stderr } = await coterie(['backup', 'b1', '--all', ...node, ...TLS]);
    const paths = [...stdout.matchAll(/^n[12]: (.*)$/gm)].map(match => match[1]!);
    expect({ stderr, backups: paths.length }).toEqual({ stderr: '', backups: 2 });
    await send(['SELECT', '1'], ['DEL', 'kept']);
    expect(await coterie(['restore', ...node, ...TLS, '--from', ...paths])).toMatchObject({ status: 0 });
    expect(await send(['SELECT', '1'], ['GET', 'kept'])).toEqual(['OK', 'v']);
  });

  it.runIf(hasRedisTls())('import reads from a Redis with TLS and its own CA', SLOW, async () => {
    const redisPort = await freePortRange(1);
    const redis = await RedisProcess.start(
      ...flagsOf({ ...foreign.settingsFor('redis'), 'tls-port': redisPort, 'repl-diskless-sync-delay': 0 }),
    );
    onTestFinished(() => redis.stop());
    await redis.run(['SET', 'imported', 'v'].map(word => Buffer.from(word)));
    const source = foreign
      .clientFlags()
      .slice(1)
      .map(word => word.replace(/^--/, '--source-'));
    const run = (...more: string[]) => coterie(['import', `rediss://127.0.0.1:${redisPort}`, ...node, ...TLS, ...more]);
    expect(await run()).toMatchObject(failure('its certificate is not trusted'));
    expect(await run(...source)).toMatchObject({ status: 0, stderr: '' });
    expect(await send(['SELECT', '3'], ['GET', 'imported'])).toEqual(['OK', 'v']);
  });

  it.each<[string, number, readonly string[]]>([
    ['this port takes only TLS', 1, []],
    ['this port takes only TLS', 1, ['-a', 'password']],
    ['this port needs a client certificate', 1, ['--tls', '--cacert', authority.cert]],
    ['its certificate is not trusted', 1, [...TLS, '--cacert', foreign.cert]],
    ['its certificate is for another name', 1, [...TLS, '--sni', 'elsewhere']],
    ['WRONGPASS', 1, [...TLS, '--user', 'nobody', '-a', 'password']],
    ['--cacert: has no effect alone; expected --tls too', 2, TLS.slice(1)],
    ['--key: "none" cannot be read (ENOENT)', 2, [...TLS, '--key', 'none']],
  ])('status reports in one line: %s', async (line, status, flags) => {
    const outcome = await coterie(['status', ...node, ...flags]);
    expect(outcome).toMatchObject({ status, stderr: expect.stringContaining(line) });
    expect(outcome.stderr).toMatch(/^coterie: .*\n$/);
  });

  it('--insecure accepts any certificate', async () => {
    expect(await coterie(['status', ...node, ...TLS, '--cacert', foreign.cert, '--insecure'])).toMatchObject({
      status: 0,
    });
  });
});

it('status --tls reports that a port does not speak TLS', SLOW, async () => {
  const node = await startNode({ port: 0, 'bus-port': 0, 'log-level': 'silent' });
  onTestFinished(() => node.stop());
  const { stderr } = await coterie(['status', '-p', String(node.client.port), ...TLS]);
  expect(stderr).toContain('speak TLS');
});

it.each(['start', 'cluster'])('%s exits with status 2 and one line if a file cannot be used', SLOW, async command => {
  const process = new CoterieProcess([command, ...flagsOf({ ...FILES, 'tls-cluster': 'yes', 'tls-key-file': 'none' })]);
  expect(await process.ended).toMatchObject({ status: 2 });
  expect(process.stderr).toBe('coterie: tls-key-file: "none" cannot be read (ENOENT); expected a PEM file\n');
});

it('cluster refuses port ranges that overlap', async () => {
  const { status, stderr } = await coterie(['cluster', '--port', '7001', '--http-port', '7003']);
  expect({ status, stderr }).toEqual(failure('port 7003 would be used twice', 2));
});
