import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { RespConnection } from '../../../src/tools/redis-client/resp-client.ts';
import { sendRaw } from '../../support/clients.ts';
import { freePort, freePorts } from '../../support/free-ports.ts';
import { SLOW } from '../../support/long.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { DEADLINE_MS, until } from '../../support/until.ts';
import { CoterieProcess, coterie, failure } from '../coterie-process.ts';
import { run, ServerProcess, temporaryDir } from '../server-process.ts';

/** An address of this machine that is not the loopback interface. */
const OWN_ADDRESS = Object.values(networkInterfaces())
  .flat()
  .find(each => each?.family === 'IPv4' && !each.internal)?.address;

describe('coterie server with a redis.conf', () => {
  let dir: string;
  let port: number;
  let server: CoterieProcess;

  beforeAll(async () => {
    dir = temporaryDirectory();
    [port] = (await freePorts(1)) as [number];
    mkdirSync(join(dir, 'conf.d'));
    writeFileSync(join(dir, 'conf.d/1.conf'), 'hz 20\nslowlog-max-len 7\n');
    writeFileSync(join(dir, 'conf.d/2.conf'), 'hz 30\nuser ann on ">open sesame" ~ann:* +get\n');
    const lines = [`dir "${dir}"`, 'port 1', 'unixsocket redis.sock', 'unixsocketperm 660', 'include conf.d/*.conf'];
    writeFileSync(join(dir, 'redis.conf'), `\uFEFF${lines.join('\r\n')}\r\n`);
    const flags = ['--port', `${port}`, '--maxmemory-policy', 'allkeys-lru', '--maxmemory-clients', '1gb'];
    server = new CoterieProcess(['server', join(dir, 'redis.conf'), ...flags]);
    await server.printed(/Ready to accept connections/);
  });
  afterAll(async () => {
    await server.kill();
    rmSync(dir, { recursive: true });
  });

  it('is a standalone server with lists and scripts in databases 0 to 15', async () => {
    expect(await run(port, 'RPUSH l a', 'SELECT 15', 'EVAL return(1) 0', 'CLUSTER INFO', 'ASKING')).toEqual([
      1,
      'OK',
      1,
      '-ERR This instance has cluster support disabled',
      '-ERR This instance has cluster support disabled',
    ]);
    expect((await run(port, 'INFO cluster'))[0]).toContain('cluster_enabled:0');
  });

  it('logs what it does not do', () => {
    expect(server.stdout).toContain('--maxmemory-clients: clients share the working memory');
    expect(server.stdout).toContain('"directives":"hz"');
  });

  it('has the eviction policy that it was given', async () => {
    expect((await run(port, 'INFO coterie'))[0]).toContain('maxmemory_policy=allkeys-lru');
  });

  it('has the settings of included files, and CONFIG SET takes those without effect', async () => {
    expect(await run(port, 'CONFIG GET hz slowlog-max-len')).toEqual([['hz', '30', 'slowlog-max-len', '7']]);
    const set = 'CONFIG SET lazyfree-lazy-expire YES repl-backlog-size 1kb appendfsync everysec';
    expect(
      await run(
        port,
        set,
        'CONFIG SET hz 5 activedefrag maybe',
        'CONFIG GET lazyfree-lazy-expire repl-backlog-size hz',
      ),
    ).toEqual([
      'OK',
      "-ERR CONFIG SET failed (possibly related to argument 'activedefrag') - argument must be 'yes' or 'no'",
      ['lazyfree-lazy-expire', 'yes', 'repl-backlog-size', '1024', 'hz', '30'],
    ]);
  });

  it('serves its users on the Unix socket, also with large values', async () => {
    const path = join(dir, 'redis.sock');
    const client = new RespConnection(connect(path));
    onTestFinished(() => client.close());
    const value = 'x'.repeat(3 << 20);
    const requests = [
      ['CLIENT', 'INFO'],
      ['SET', 'ann:k', value],
      ['AUTH', 'ann', 'open sesame'],
      ['GET', 'ann:k'],
      ['GET', 'l'],
    ];
    const [info, , auth, read, denied] = await client.send(requests, DEADLINE_MS);
    expect(info).toContain(` addr=${path}:0 `);
    expect([auth, read === value, String(denied)]).toEqual(['OK', true, expect.stringContaining('NOPERM')]);
    expect(statSync(path).mode & 0o777).toBe(0o660);
  });

  it.runIf(OWN_ADDRESS)('rejects other machines in protected mode, until there is a password', async () => {
    const ping = () => text(connect(port, OWN_ADDRESS!).end('PING\r\n'));
    expect(await ping()).toMatch(/^-DENIED Redis is running in protected mode/);
    await run(port, 'CONFIG SET requirepass p');
    expect(await ping()).toMatch(/^-NOAUTH/);
    await run(port, 'AUTH p', 'ACL SETUSER default nopass', 'CONFIG SET protected-mode no');
    expect(await ping()).toBe('+PONG\r\n');
  });

  it('closes idle clients after timeout, but not blocked or subscribed ones', SLOW, async () => {
    const open = (command: string): Socket => sendRaw(port, `${command}\r\n`).resume();
    const waiting = ['BLPOP nothing 0', 'SUBSCRIBE news', 'MONITOR'].map(open);
    await run(port, 'CONFIG SET timeout 1');
    await once(open('PING'), 'close');
    expect(await run(port, 'CONFIG SET timeout 0', 'PUBLISH news x')).toEqual(['OK', 1]);
    expect(waiting.map(socket => socket.readableEnded)).toEqual([false, false, false]);
  });
});

it('coterie server becomes a daemon with a pidfile and a logfile that can be rotated', SLOW, async () => {
  const dir = temporaryDir();
  const port = await freePort();
  const args = ['--daemonize', 'yes', '--pidfile', 'pid', '--logfile', 'log', '--requirepass', 'sesame'];
  expect((await new ServerProcess(dir, port, ...args, '--bus-port', '0').ended).status).toBe(0);
  const pid = Number(readFileSync(join(dir, 'pid'), 'utf8'));
  onTestFinished(() => void (existsSync(join(dir, 'pid')) && process.kill(pid, 'SIGKILL')));
  expect(readFileSync(`/proc/${pid}/cmdline`, 'utf8')).not.toContain('sesame');
  await new ServerProcess(dir, port, ...args).expectRefusal('is in use');
  renameSync(join(dir, 'log'), join(dir, 'log.1'));
  process.kill(pid, 'SIGTERM');
  await until('the pidfile is gone', () => !existsSync(join(dir, 'pid')));
  expect(readFileSync(join(dir, 'log'), 'utf8')).toContain('"stopped"');
});

it('coterie server with only a Unix socket starts again after a crash', SLOW, async () => {
  const dir = temporaryDir();
  for (const expected of [':1\r\n', ':2\r\n']) {
    const server = await new ServerProcess(dir, 0, '--unixsocket', 's').ready();
    expect(await text(connect(join(dir, 's')).end('INCR n\r\n'))).toBe(expected);
    await server.kill();
  }
});

describe('A mistake is explained:', () => {
  it.each([
    [['start', '--appendonly', 'yes'], '--appendonly is an option of Redis: use coterie server'],
    [['start', 'redis.conf'], 'for a redis.conf, use coterie server'],
    [['server', 'missing.conf'], '"missing.conf" cannot be read (ENOENT)'],
    [['server', '--dir', '/dev/null/x'], 'is not an accessible directory'],
    [['server', '--user', 'ann', '+nothing'], '--user: +nothing: Unknown command'],
    [['server', '--sentinel'], 'every node is a sentinel'],
  ])('%j', async (args, message) => {
    expect(await coterie(args)).toMatchObject(failure(message, 2));
  });

  it('a redis.conf that includes itself, or is given to coterie start', async () => {
    const path = join(temporaryDir(), 'redis.conf');
    writeFileSync(path, `# Redis\ninclude ${path}\n`);
    expect((await coterie(['server', path])).stderr).toContain(`${path}:2: include: "${path}" includes itself`);
    expect((await coterie(['start', '--config', path])).stderr).toContain('use coterie server');
  });
});
