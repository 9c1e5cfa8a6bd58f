import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { configure } from '../../../src/cli/server/configure.ts';
import { parseDirectives } from '../../../src/config/redis/directive-syntax.ts';
import { freePorts } from '../../support/free-ports.ts';
import { SLOW } from '../../support/long.ts';
import { run, ServerProcess, temporaryDir } from '../server-process.ts';

const ADVICE =
  'set the same cluster-secret on all nodes (in a running cluster, first with cluster-secret-optional yes)';
const JOIN = 'join 127.0.0.1:1 127.0.0.1:2';

describe('coterie server with join and no cluster secret', () => {
  const secretOf = (text: string, acl = '') => {
    const dir = temporaryDir();
    writeFileSync(join(dir, 'users.acl'), acl);
    const lines = parseDirectives(`dir "${dir}"\n${text}`, 'redis.conf');
    return configure(lines, {}).then(({ config }) => config.clusterSecret);
  };
  const TLS = 'port 0\ntls-port 6379\ntls-cert-file c\ntls-key-file k\ntls-ca-cert-file a';

  it.each([
    ['user default on >p ~* +@all', '', 'a password'],
    ['user default off\nuser ann on >p ~* +@all', '', 'a password'],
    ['user default on nopass ~* +@read\nuser ann on >p ~* +@all', '', 'a password'],
    ['aclfile users.acl', 'user default on >p ~* +@all', 'a password'],
    [TLS, '', 'a certificate'],
  ])('refuses %j, but not as a single node or with a secret', async (text, acl, credential) => {
    await expect(secretOf(`${text}\n${JOIN}`, acl)).rejects.toMatchObject({
      lines: [`clients need ${credential}, but any node could join without one: ${ADVICE}`],
    });
    expect(await secretOf(text, acl)).not.toBe('');
    expect(await secretOf(`${text}\n${JOIN}\ncluster-secret s`, acl)).toBe('s');
  });

  it.each([
    'user default on nopass sanitize-payload ~* &* +@all\nuser ann on >p ~* +get',
    'user default on nopass ~* +@all -flushall',
    'aclfile users.acl',
    `${TLS}\ntls-cluster yes`,
  ])('accepts %j, since the bus is no way around it', async text => {
    expect(await secretOf(`${text}\n${JOIN}`)).toBe('');
  });

  it('takes the password of a default user who may do everything', async () => {
    expect(await secretOf(`user default on >p ~* &* +@all\n${JOIN}`)).toMatch(/^password:148de9c5/);
  });

  it('refuses cluster-secret-optional', async () => {
    await expect(secretOf(`${JOIN}\ncluster-secret-optional yes`)).rejects.toMatchObject({
      lines: ['cluster-secret-optional: has no effect alone; expected a cluster-secret too'],
    });
  });
});

describe('The bus of coterie server', () => {
  const joinOf = (...ports: readonly number[]) => ['--join', ports.map(port => `127.0.0.1:${port + 10_000}`).join()];

  async function expectRefused(port: number, seed: number): Promise<void> {
    const stranger = new ServerProcess(temporaryDir(), port, ...joinOf(seed));
    await stranger.printed(/the cluster secret differs/);
    await stranger.kill();
  }

  it('has requirepass as its secret, also beside a user default line', SLOW, async () => {
    const [a, b, c] = (await freePorts(3)) as [number, number, number];
    const args = [...joinOf(a, b), '--requirepass', 'p', '--user', 'default', 'on', '>p', '~*', '+@all'];
    await Promise.all([a, b].map(port => new ServerProcess(temporaryDir(), port, ...args).ready()));
    await expectRefused(c, a);
  });

  it('closes on a single node when a command sets a password, which then keeps it from joining', SLOW, async () => {
    const [a, b] = (await freePorts(2)) as [number, number];
    const dir = temporaryDir();
    const single = await new ServerProcess(dir, a, '--protected-mode', 'no').ready();
    expect(await run(a, 'CONFIG SET requirepass p')).toEqual(['OK']);
    await expectRefused(b, a);
    await single.kill();
    await new ServerProcess(dir, a, ...joinOf(a, b)).expectRefusal(ADVICE);
  });

  it('must have a secret before a command may set a password in a cluster', SLOW, async () => {
    const [a, b] = (await freePorts(2)) as [number, number];
    const file = join(temporaryDir(), 'users.acl');
    writeFileSync(file, '');
    const args = [...joinOf(a, b), '--aclfile', file];
    await Promise.all([a, b].map(port => new ServerProcess(temporaryDir(), port, ...args).ready()));
    writeFileSync(file, 'user default on >p ~* +@all');
    const commands = ['CONFIG SET requirepass p', 'ACL SETUSER default >p', 'ACL SETUSER default off', 'ACL LOAD'];
    expect(await run(a, ...commands)).toEqual(commands.map(() => expect.stringContaining(ADVICE)));
    expect(await run(b, 'ACL SETUSER ann on >p +get', 'PING')).toEqual(['OK', 'PONG']);
  });
});
