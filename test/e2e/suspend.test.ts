import { expect, it } from 'vitest';
import { configuredServer } from '../cli/configured-servers.ts';
import { run } from '../cli/server-process.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';

const HOUR_SECONDS = 3_600;

/** Makes the process's wall clock gain two hours on SIGUSR2, which its monotonic clock misses. */
const RESUMING = `process.on('SIGUSR2', () => { const { now } = Date; Date.now = () => now() + ${2_000 * HOUR_SECONDS}; })`;

it('keys expire by their deadlines after their machine was suspended', SLOW, async () => {
  const server = await configuredServer();
  await server
    .start({ env: { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(RESUMING)}` } })
    .ready();
  const [soon, late] = [1, 3].map(hours => Math.floor(Date.now() / 1_000) + hours * HOUR_SECONDS);
  const [info] = await run(server.port, 'INFO server', `SET soon v EXAT ${soon}`, `SET late v EXAT ${late}`);
  process.kill(Number(/process_id:(\d+)/.exec(String(info))![1]), 'SIGUSR2');
  await until('the clock has stepped', async () => Number.parseInt(String(await run(server.port, 'TIME')), 10) > soon!);
  expect(await run(server.port, 'EXISTS soon', 'EXPIRETIME late')).toEqual([0, late]);
});
