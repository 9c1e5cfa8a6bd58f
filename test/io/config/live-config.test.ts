import { once } from 'node:events';
import { get } from 'node:https';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { configSchema } from '../../../src/config/schema.ts';
import { type NodeSettings, startNode } from '../../../src/index.ts';
import { sendRequests } from '../../../src/tools/redis-client/resp-client.ts';
import { SLOW } from '../../support/long.ts';
import { DEADLINE_MS, until } from '../../support/until.ts';
import { Authority } from '../tls/authority.ts';

const authority = new Authority();

async function start(settings: NodeSettings = {}) {
  const levels: string[] = [];
  const log = { info: () => {}, warn: () => {}, error: () => {}, setLevel: (level: string) => void levels.push(level) };
  const node = await startNode({ port: 0, 'bus-port': 0, ...settings }, log);
  onTestFinished(() => node.stop());
  /** The last reply, as text. */
  const run = async (...lines: readonly string[]): Promise<string> =>
    String(
      (
        await sendRequests(
          node.client,
          lines.map(line => line.split(' ')),
          DEADLINE_MS,
        ).catch((error: Error) => [error])
      ).at(-1),
    );
  await until('it has bootstrapped its cluster', async () => (await run('SELECT 3', 'DBSIZE')) === '0');
  return { node, run, levels };
}

describe('CONFIG GET', () => {
  it('shows every setting of the schema, and no secret', async () => {
    const secrets = { password: 'sesame1', 'cluster-secret': 'sesame2', 'tls-key-file-pass': 'sesame3' };
    const node = await startNode({ port: 0, 'bus-port': 0, 'log-level': 'silent', 'hint-max-age': '2m', ...secrets });
    onTestFinished(() => node.stop());
    const commands = ['AUTH sesame1', 'CONFIG GET *'].map(line => line.split(' '));
    const reply = ((await sendRequests(node.client, commands, DEADLINE_MS))[1] as unknown[]).map(String);
    const shown = Object.fromEntries(reply.flatMap((name, i) => (i % 2 === 0 ? [[name, reply[i + 1]]] : [])));
    expect(Object.keys(configSchema.shape).filter(name => !(name in shown))).toEqual(['cluster-secret', 'password']);
    expect(reply.join()).not.toMatch(/sesame|\[object|undefined/);
    expect(shown).toMatchObject({
      'hint-max-age': '120000',
      'hint-max-bytes': '67108864',
      'fault-commands': 'no',
      'data-dir': '',
      'shutdown-timeout': '10',
      'announce-port': String(node.client.port),
      keyspaces: '0:eventual:eventual,1:quorum:quorum,2:mirror:mirror,3:strong:strong',
    });
  });
});

describe('CONFIG SET', () => {
  it('does not overtake an earlier write of its pipeline', async () => {
    const { run } = await start();
    expect(await run('SELECT 3', 'SETRANGE k 2000000 x', 'CONFIG SET maxmemory 1mb', 'STRLEN k')).toBe('2000001');
  });

  it('accepts the current value of an immutable setting, and no other', async () => {
    const { run } = await start();
    expect(await run('CONFIG SET hint-replay-rate 2000')).toBe('OK');
    expect(await run('CONFIG SET hint-replay-rate 2001')).toMatch(/can't set immutable config$/);
    expect(await run('CONFIG SET tls-cert-file other.pem')).toMatch(/can't set immutable config$/);
    expect(await run('CONFIG SET cluster-secret other')).toMatch(/Unknown option/);
  });

  it.each([0, 2, 3])('changes maxmemory, which then holds in database %d', SLOW, async db => {
    const { run } = await start();
    const write = () => run(`SELECT ${db}`, `SET k ${'x'.repeat(2 << 20)}`);
    expect(await run('CONFIG SET maxmemory 1mb', 'CONFIG GET maxmemory')).toBe('maxmemory,1048576');
    expect(await write()).toContain('OOM');
    expect(await run('CONFIG SET maxmemory 0')).toBe('OK');
    expect(await write()).toBe('OK');
  });

  it('changes proto-max-bulk-len, also for a client that is connected', async () => {
    const { node } = await start();
    const socket = connect({ ...node.client });
    socket.write('CONFIG SET proto-max-bulk-len 1mb\r\n');
    expect(String(await once(socket, 'data'))).toBe('+OK\r\n');
    socket.write('*2\r\n$4\r\nECHO\r\n$2000000\r\n');
    expect(await text(socket)).toContain('invalid bulk length');
  });

  it('changes client-output-buffer-limit, and only the classes that it names', async () => {
    const { node, run } = await start();
    const request = ['CONFIG', 'SET', 'client-output-buffer-limit', 'pubsub 128mb 64mb 90'];
    expect(await sendRequests(node.client, [request], DEADLINE_MS)).toEqual(['OK']);
    expect(await run('CONFIG GET client-output-buffer-limit')).toMatch(
      /,normal 0 0 0 .* pubsub 134217728 67108864 90$/,
    );
    expect(await run('CONFIG REWRITE')).toContain('ERR The server is running without a config file');
  });

  it('changes maxclients', async () => {
    const { node, run } = await start();
    const idle = connect({ ...node.client });
    onTestFinished(() => void idle.destroy());
    await once(idle, 'connect');
    expect(await run('CONFIG SET maxclients 1', 'CONFIG GET maxclients')).toBe('maxclients,1');
    expect(await text(connect({ ...node.client }))).toBe('-ERR max number of clients reached\r\n');
  });

  it("changes the level of the log, also under Redis's name", async () => {
    const { run, levels } = await start();
    expect(await run('CONFIG SET loglevel WARNING', 'CONFIG GET log-level')).toBe('log-level,warn');
    expect(levels.at(-1)).toBe('warn');
  });

  it('changes all settings or none, and reports what is allowed', async () => {
    const { run } = await start();
    expect(await run('CONFIG SET slowlog-max-len 5 transfer-rate 0 repair-rate 1')).toMatch(
      /argument 'repair-rate'\) - argument must be a size from 64kb to 16gb$/,
    );
    expect(await run('CONFIG SET transfer-rate 0 zone other')).toMatch(/'zone'\) - can't set immutable config$/);
    expect(await run('CONFIG GET slowlog-max-len transfer-rate')).toBe('slowlog-max-len,128,transfer-rate,16777216');
  });

  it('changes the certificate, which HTTPS uses and the metrics show', SLOW, async () => {
    const files = authority.settingsFor('n1');
    const { node, run } = await start({ ...files, 'tls-http': true, 'http-port': 0 });
    const daysLeft = async (): Promise<number> => {
      const request = get({ ...node.http!, path: '/metrics', ca: authority.clientOptions().ca, agent: false });
      const metrics = await text((await once(request, 'response'))[0]);
      return Math.round((Number(/"tls-cert-file"} (\S+)/.exec(metrics)![1]) - Date.now() / 1000) / 86_400);
    };
    expect(await daysLeft()).toBe(30);
    const { cert, key } = authority.issue('n1', { days: 60 });
    expect(await run(`CONFIG SET tls-cert-file ${cert}`)).toMatch(/^\w*Error: ERR CONFIG SET failed .*tls-key-file/);
    expect(await run(`CONFIG SET tls-cert-file ${cert} tls-key-file ${key}`, 'CONFIG GET tls-cert-file')).toContain(
      cert,
    );
    expect(await daysLeft()).toBe(60);
  });
});
