// @module-tag heavy
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { SLOW } from '../../support/long.ts';
import { configuredServer, expectRefused, joinLine, threeServers } from '../configured-servers.ts';
import { run, temporaryDir } from '../server-process.ts';

const NOAUTH = expect.stringMatching(/^-NOAUTH/);

it('a changed password closes the bus to the former one, but not to a member that missed it', SLOW, async () => {
  const [a, b, c] = await threeServers('requirepass old');
  await Promise.all([a, b, c].map(server => server.start().serves('old')));
  await c.stop();
  await a.serves('old');
  expect(await run(a.port, 'AUTH old', 'CONFIG SET requirepass new', 'CONFIG REWRITE')).toEqual(['OK', 'OK', 'OK']);
  await expectRefused(b, 'old');
  await c.start().serves('new');

  // Only the node that ran the command knows more than the hash.
  expect(await run(b.port, 'AUTH new', 'CONFIG REWRITE')).toEqual(['OK', 'OK']);
  expect([a.text.match(/^(requirepass|user) .*/gm), b.text.match(/^(requirepass|user) .*/gm)]).toEqual([
    ['requirepass new'],
    [expect.stringMatching(/^user default on sanitize-payload #[0-9a-f]{64} ~\* &\* \+@all$/)],
  ]);
  await b.loseDisk();
  await b.start().serves('new');
  expect(await run(b.port, 'AUTH new', 'ACL SETUSER default resetpass')).toEqual([
    'OK',
    expect.stringContaining('set the same cluster-secret'),
  ]);
});

it('a node that has not joined accepts no change of a cluster-wide setting', SLOW, async () => {
  const [server] = await threeServers();
  await server.start().printed('listening');
  const changes = ['maxmemory 1mb', 'timeout 5 maxmemory-policy allkeys-lru', 'notify-keyspace-events KEA'];
  expect(await run(server.port, ...changes.map(change => `CONFIG SET ${change}`))).toEqual(
    changes.map(() => expect.stringMatching(/^-CLUSTERDOWN/)),
  );
  expect(await run(server.port, 'CONFIG GET timeout', 'CONFIG SET timeout 5')).toEqual([['timeout', '0'], 'OK']);
});

it('CONFIG REWRITE keeps the passwords for an empty disk, and the bus of a server that has grown', SLOW, async () => {
  const first = await configuredServer('requirepass old');
  const second = await configuredServer('requirepass old', joinLine(first), 'expect-nodes 2');
  await first.start().ready();
  await second.start().serves('old');
  await run(first.port, 'AUTH old', 'CONFIG SET requirepass new', 'ACL SETUSER ann on >a +ping', 'CONFIG REWRITE');
  await first.restart();
  await first.serves('new');
  await second.stop('SIGKILL');
  await first.loseDisk();
  await first.start().ready();
  expect(await run(first.port, 'PING', 'AUTH ann a', 'AUTH new')).toEqual([NOAUTH, 'OK', 'OK']);
});

it('CONFIG REWRITE fails if the next start would not have the password', SLOW, async () => {
  const aclfile = join(temporaryDir(), 'users.acl');
  writeFileSync(aclfile, '');
  const server = await configuredServer(`aclfile ${aclfile}`, 'requirepass old');
  await server.start().ready();
  const rotate = ['AUTH old', 'ACL SETUSER default resetpass >new', 'CONFIG REWRITE'];
  expect(await run(server.port, ...rotate, 'ACL SAVE', 'CONFIG REWRITE')).toEqual([
    'OK',
    'OK',
    expect.stringContaining('first run ACL SAVE'),
    'OK',
    'OK',
  ]);
  expect(server.text).not.toContain('requirepass');

  await server.loseDisk();
  await server.start({ args: ['--requirepass', 'old'] }).ready();
  expect((await run(server.port, ...rotate))[2]).toContain('a requirepass outside of this file');

  await server.loseDisk();
  server.edit(/^aclfile .*/m, '');
  await server.start({ env: { COTERIE_PASSWORD: 'old' } }).ready();
  expect((await run(server.port, ...rotate))[2]).toContain('COTERIE_PASSWORD');
});

it('an edit of the file replaces an earlier CONFIG SET, but never removes the password', SLOW, async () => {
  const server = await configuredServer('requirepass p1', 'maxmemory 10mb', 'maxmemory-policy noeviction');
  const shown = async (password: string) =>
    (await run(server.port, `AUTH ${password}`, 'CONFIG GET maxmemory', 'CONFIG GET maxmemory-policy')).join();
  await server.start().ready();
  await run(server.port, 'AUTH p1', 'CONFIG SET maxmemory 20mb maxmemory-policy allkeys-lru requirepass p2');
  server.edit('10mb', '30mb');
  server.edit('p1', 'p3');
  await server.restart();
  expect(await shown('p3')).toBe(`OK,maxmemory,${30 << 20},maxmemory-policy,allkeys-lru`);

  // What CONFIG REWRITE writes is no edit, though the file changes again later.
  await run(server.port, 'AUTH p3', 'CONFIG SET maxmemory 40mb', 'CONFIG REWRITE', 'CONFIG SET maxmemory 50mb');
  server.edit('requirepass p3', '');
  await server.restart();
  expect(await run(server.port, 'PING')).toEqual([NOAUTH]);
  expect(await shown('p3')).toBe(`OK,maxmemory,${50 << 20},maxmemory-policy,allkeys-lru`);
});

it('an edit on a node without a disk changes all nodes', SLOW, async () => {
  const [a, b, c] = await threeServers('requirepass p', 'save ""', 'maxmemory 10mb');
  await Promise.all([a, b, c].map(server => server.start().serves('p')));
  await run(a.port, 'AUTH p', 'CONFIG SET maxmemory 20mb');
  b.edit('10mb', '30mb');
  await b.restart();
  await b.serves('p');
  expect((await run(c.port, 'AUTH p', 'CONFIG GET maxmemory')).join()).toBe(`OK,maxmemory,${30 << 20}`);
});

it('a restart after CONFIG REWRITE undoes no command', SLOW, async () => {
  const aclfile = join(temporaryDir(), 'users.acl');
  writeFileSync(aclfile, '');
  const server = await configuredServer(`aclfile ${aclfile}`, 'requirepass p1', 'maxmemory-policy allkeys-lru');
  await server.start().ready();
  const changes = ['CONFIG SET db0.maxmemory-policy noeviction', 'ACL SETUSER default >p2', 'ACL SAVE'];
  await run(server.port, 'AUTH p1', ...changes, 'CONFIG REWRITE');
  await server.restart();
  expect((await run(server.port, 'AUTH p1', 'AUTH p2', 'CONFIG GET db0.maxmemory-policy')).join()).toBe(
    'OK,OK,db0.maxmemory-policy,noeviction',
  );
});

it('CONFIG REWRITE lets neither an option nor a variable bring back a former password', SLOW, async () => {
  const server = await configuredServer('save ""');
  const rotate = ['AUTH old', 'CONFIG SET requirepass new', 'CONFIG REWRITE'];
  await server.start({ env: { COTERIE_PASSWORD: 'old' } }).ready();
  const replies = await run(server.port, ...rotate, 'ACL SETUSER default -flushall', 'CONFIG REWRITE');
  expect(replies).toEqual(['OK', 'OK', 'OK', 'OK', expect.stringContaining('COTERIE_PASSWORD')]);

  const option = { args: ['--requirepass', 'old'] };
  await server.restart(option);
  await run(server.port, ...rotate);
  await server.restart(option);
  expect(await run(server.port, 'AUTH old', 'AUTH new')).toEqual([expect.stringMatching(/^-WRONGPASS/), 'OK']);
});

it('a single server starts after CONFIG REWRITE has saved a disabled default user', SLOW, async () => {
  const server = await configuredServer('requirepass p');
  await server.start().ready();
  await run(server.port, 'AUTH p', 'ACL SETUSER admin on >a ~* &* +@all', 'CONFIG REWRITE');
  await run(server.port, 'AUTH admin a', 'ACL SETUSER default reset', 'CONFIG REWRITE');
  await server.restart();
  expect(await run(server.port, 'PING', 'AUTH admin a')).toEqual([NOAUTH, 'OK']);
});

it.each(['CONFIG REWRITE', 'ACL SAVE'])('%s leaves no member without a secret for the bus', SLOW, async save => {
  const first = await configuredServer('requirepass p');
  const second = await configuredServer(joinLine(first), 'expect-nodes 2');
  const user = 'user default on >p ~* &* +@all\n';
  const aclfile = join(second.dir, 'users.acl');
  writeFileSync(aclfile, user);
  second.edit(/$/, save === 'ACL SAVE' ? `aclfile ${aclfile}\n` : user);
  await first.start().ready();
  await second.start().serves('p');
  // Only the first node has a `requirepass`, which stays a secret of the bus.
  expect(await run(first.port, 'AUTH p', 'ACL SETUSER default -flushall')).toEqual(['OK', 'OK']);
  expect((await run(second.port, 'AUTH p', save))[1]).toMatch(/^-ERR/);
  await second.restart();
  await second.serves('p');
});
