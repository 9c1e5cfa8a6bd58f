import { expect, it } from 'vitest';
import { type ConfiguredServer, configuredServer, joinLine, threeServers } from '../cli/configured-servers.ts';
import { run } from '../cli/server-process.ts';
import { until } from '../support/until.ts';
import { extractRelease } from './old-program.ts';

it('A cluster with only a password gets a secret in two rolling restarts, and fails no write', async () => {
  const servers = await threeServers('requirepass p');
  const call = async ({ port }: ConfiguredServer, line: string) => (await run(port, 'AUTH p', line))[1];
  await Promise.all(servers.map(server => server.start({ program: extractRelease('0.8.0') }).serves('p')));

  let count = 0;
  for (const lines of ['cluster-secret s\ncluster-secret-optional yes\n', 'cluster-secret s\n']) {
    for (const [i, server] of servers.entries()) {
      let isRestarted = false;
      const restart = async (): Promise<void> => {
        await server.stop();
        server.edit(/(cluster-secret.*\n)*$/, lines);
        server.start();
        await server.serves('p').finally(() => {
          isRestarted = true;
        });
      };
      const write = async (): Promise<void> => {
        while (!isRestarted) expect(await call(servers[(i + 1) % servers.length]!, 'INCR n')).toBe(++count);
      };
      await Promise.all([restart(), write()]);
    }
  }

  for (const server of servers) expect(await call(server, 'GET n')).toBe(String(count));
  const stranger = (await configuredServer(joinLine(...servers))).start();
  await until('all nodes refuse a stranger', () => stranger.output.match(/the cluster secret differs/g)?.length === 3);
});
