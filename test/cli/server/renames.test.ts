import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { renamesOf } from '../../../src/cli/server/renames.ts';
import { hasRedis } from '../../commands/redis-process.ts';
import { startRedis } from '../../migration/redis-server.ts';
import { freePortRange } from '../../support/free-ports.ts';
import { SLOW } from '../../support/long.ts';
import { until } from '../../support/until.ts';
import { coterie, startCoterie } from '../coterie-process.ts';
import { aofOf, run, ServerProcess, serverSites, temporaryDir } from '../server-process.ts';

const rename = (...pairs: readonly string[]) => pairs.flatMap(pair => ['--rename-command', ...pair.split('=')]);
const UNKNOWN = expect.stringMatching(/^-ERR unknown command '/);

it('renames apply in order, and those of unknown or taken names are refused', async () => {
  const problems: string[] = [];
  const directives = ['GET=x', 'SET=get', 'X=set', 'KEYS=', 'SLAVEOF=', 'keys=k', 'del=ping', 'coterie='].map(pair => ({
    name: 'rename-command',
    args: pair.split('='),
    origin: pair,
  }));
  const renames = (await renamesOf(directives, problems))!;
  const names = ['Get', 'set', 'x', 'KEYS', 'del'].map(name => renames.translate([Buffer.from(name)])?.join());
  expect(names).toEqual(['set', 'get', 'x', undefined, 'del']);
  expect(problems.map(problem => problem.split(':')[0])).toEqual(['keys=k', 'del=ping', 'coterie=']);
});

it('rename-command holds for clients, transactions and scripts, but not for ACLs or the first load', SLOW, async () => {
  const [dir, port] = [temporaryDir(), await freePortRange(1)];
  writeFileSync(
    join(dir, 'appendonly.aof'),
    aofOf('SET gone 1', 'wipe', 'SET k v', 'put e 1 PXAT 1000', 'PERSIST e', 'bump n'),
  );
  const renames = rename('FLUSHALL=', 'FLUSHDB=wipe', 'INCR=bump', 'CONFIG=cfg', 'RESTORE=', 'SET=put');
  await new ServerProcess(dir, port, '--appendonly', 'yes', ...renames).ready();
  expect(await run(port, 'MGET gone k e n', 'FLUSHALL', 'INCR n', 'BUMP n')).toEqual([
    [null, 'v', '1', '1'],
    UNKNOWN,
    UNKNOWN,
    2,
  ]);
  expect((await run(port, 'MULTI', 'bump n', 'cfg GET hz', 'EXEC')).at(-1)).toEqual([3, ['hz', '10']]);
  expect((await run(port, 'MULTI', 'INCR n', 'EXEC')).at(-1)).toMatch(/^-EXECABORT/);

  const script = (call: string) => `EVAL return(redis.call(${call})) 0`;
  const refused = expect.stringContaining('Unknown Redis command called from script');
  expect(await run(port, script("'bump','n'"), script("'flushall'"))).toEqual([4, refused]);
  expect(String((await run(port, 'MULTI', script("'incr','n'"), 'EXEC')).at(-1))).toEqual(refused);

  const [listed, described] = await run(port, 'COMMAND LIST FILTERBY PATTERN flush*', 'COMMAND INFO incr bump');
  expect([listed, described]).toEqual([['flushdb'], [null, expect.arrayContaining(['incr'])]]);
  const denied = await run(port, 'ACL SETUSER ann on >p ~* +@all -incr', 'AUTH ann p', 'bump n');
  expect(denied.at(-1)).toMatch(/^-NOPERM .* 'incr' command/);
  expect(await coterie(['status', '-p', String(port), '--ready', '--members', '1'])).toMatchObject({ status: 0 });
});

it(
  'replicas without the directive run a script as the node of its client does, also after a restart',
  SLOW,
  async () => {
    const [a, b, c] = await serverSites();
    const servers = await Promise.all(
      [a.start(...rename('INCR=bump')), b.start(), c.start()].map(each => each.ready()),
    );
    expect(
      await run(a.port, "EVAL redis.pcall('incr','n');return(redis.call('bump','n')+redis.call('bump','n')) 0"),
    ).toEqual([3]);
    await Promise.all(servers.map(server => server.kill()));
    await Promise.all([b.start().ready(), c.start().ready()]);
    expect(await run(b.port, 'GET n')).toEqual(['2']);
  },
);

it.runIf(hasRedis())('import --follow --replace empties a full cluster whose FLUSHDB is disabled', SLOW, async () => {
  const [source, port] = [await startRedis(), await freePortRange(1)];
  await source.client.set('new', '1');
  await new ServerProcess(temporaryDir(), port, ...rename('FLUSHDB=', 'FLUSHALL=')).ready();
  await run(port, `MSET ${Array.from({ length: 2500 }, (_, i) => `old${i} ${'x'.repeat(500)}`).join(' ')}`);
  await run(port, 'CONFIG SET maxmemory 1mb');
  startCoterie(['import', '--follow', '--replace', '-p', String(port), source.replicaUrl]);
  await until('the import has loaded the key', async () => (await run(port, 'GET new'))[0] === '1');
  expect(await run(port, 'KEYS old*')).toEqual([[]]);
});
