// @module-tag heavy
import { expect, it } from 'vitest';
import { ConfiguredServer, configuredServer, joinLine } from '../cli/configured-servers.ts';
import { run } from '../cli/server-process.ts';
import { freePorts } from '../support/free-ports.ts';
import { SLOW } from '../support/long.ts';
import { retried, until } from '../support/until.ts';

const HOUR_SECONDS = 3_600;

/** The environment of a process whose wall clock is two hours ahead. */
const AHEAD = {
  NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(
    `const { now } = Date; Date.now = () => now() + ${2_000 * HOUR_SECONDS};`,
  )}`,
};

/** The environment of a process whose wall clock gains two hours at each SIGUSR2, as after a suspend. */
const STEPPING = {
  NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(
    `const { now } = Date; let ms = 0; Date.now = () => now() + ms; process.on("SIGUSR2", () => { ms += ${2_000 * HOUR_SECONDS}; });`,
  )}`,
};

/** Repeats the commands until none fails. */
function replies({ port }: ConfiguredServer, ...lines: readonly string[]): Promise<readonly unknown[]> {
  return retried(async () => {
    const all = await run(port, ...lines);
    expect(all.join()).not.toMatch(/UNAVAILABLE|INDETERMINATE|LOADING/);
    return all;
  });
}

const inHours = (hours: number): number => Math.floor(Date.now() / 1_000) + hours * HOUR_SECONDS;

it('of two nodes that restart, one with a fast clock expires nothing', SLOW, async () => {
  const ports = await freePorts(2);
  const servers = ports.map(port => new ConfiguredServer(port, joinLine(...ports.map(each => ({ port: each })))));
  await Promise.all(servers.map(server => server.start().ready()));
  await replies(servers[0]!, `SET soon v EXAT ${inHours(1)}`);
  // Either node may become the leader.
  for (const fast of servers) {
    await Promise.all(servers.map(server => server.stop()));
    await Promise.all(servers.map(server => server.start({ env: server === fast ? AHEAD : {} }).ready()));
    expect(await replies(fast, 'SET k v', 'EXISTS soon')).toEqual(['OK', 1]);
  }
});

it('after a suspend, a Unix time has passed and a TTL has not', SLOW, async () => {
  const server = await configuredServer();
  const laterSeconds = inHours(3);
  await server.start().ready();
  await replies(server, `SET soon v EXAT ${inHours(1)}`, `SET later v EXAT ${laterSeconds}`, 'SET lock v EX 3600');
  await server.restart({ env: STEPPING });
  expect(await replies(server, 'SET k v', 'EXISTS soon')).toEqual(['OK', 1]);
  server.signal('SIGUSR2');
  await until('the key expires', async () => (await replies(server, 'EXISTS soon'))[0] === 0);
  expect(await replies(server, 'EXISTS lock', 'EXPIRETIME later')).toEqual([1, laterSeconds]);
});

it('the most distant deadline survives a restart after the clock was set back', SLOW, async () => {
  const server = await configuredServer();
  await server.start({ env: AHEAD }).ready();
  await replies(server, 'SET k v');
  await server.restart();
  expect(await replies(server, `SET far v PXAT ${Number.MAX_SAFE_INTEGER}`)).toEqual(['OK']);
  await server.restart();
  expect(await replies(server, 'EXISTS k far')).toEqual([2]);
});
