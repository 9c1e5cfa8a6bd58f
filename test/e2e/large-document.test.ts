import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { CoterieProcess, coterie } from '../cli/coterie-process.ts';
import { temporaryDir } from '../cli/server-process.ts';
import { freePorts } from '../support/free-ports.ts';
import { SLOW } from '../support/long.ts';

it('a node restores its own JSON document that has outgrown the largest request', SLOW, async () => {
  const port = String((await freePorts(1))[0]);
  const flags = ['--bind', '127.0.0.1', '--dir', temporaryDir(), '--port', port, '--appendonly', 'yes'];
  const server = new CoterieProcess(['server', ...flags], {
    NODE_OPTIONS: '--import=data:text/javascript,process.constrainedMemory=()=>192*2**20',
  });
  onTestFinished(async () => void (await server.end('SIGKILL')));
  await server.printed(/Ready to accept connections/);
  const client = new Redis(Number(port), '127.0.0.1');
  onTestFinished(() => client.disconnect());
  await client.call('JSON.SET', 'k', '$', '[]');
  for (let i = 0; i < 12; i++) await client.call('JSON.ARRAPPEND', 'k', '$', `"${'x'.repeat(1 << 20)}"`);
  const backup = String(await client.call('COTERIE', 'BACKUP', 'b'));
  await client.del('k');
  expect(await coterie(['restore', '--port', port, '--from', backup])).toMatchObject({ status: 0 });
  expect([await client.call('JSON.ARRLEN', 'k'), await client.ttl('k'), await client.dbsize()]).toEqual([12, -1, 1]);
});
