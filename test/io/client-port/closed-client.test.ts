import { once } from 'node:events';
import { connect } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../../src/io/startup/start-node.ts';
import { encodeRequest } from '../../../src/protocol/resp/request-encoder.ts';
import { sendRequests } from '../../../src/tools/redis-client/resp-client.ts';
import { SLOW } from '../../support/long.ts';
import { DEADLINE_MS, until } from '../../support/until.ts';

async function server() {
  const node = await startNode({ preset: 'redis', port: 0, 'bus-port': 0, 'log-level': 'silent' });
  onTestFinished(() => node.stop());
  const address = node.client;
  const call = async (...args: string[]) => String((await sendRequests(address, [args], DEADLINE_MS))[0]);
  await until('the keyspace has a leader', async () => (await call('SET', 'n', '0')) === 'OK');
  const open = async () => {
    const socket = connect(address).on('error', () => {});
    onTestFinished(() => void socket.destroy());
    await once(socket, 'connect');
    return socket;
  };
  const untilAlone = () => until('no other client', async () => /connected_clients:1\r/.test(await call('INFO')));
  return { call, open, untilAlone };
}

it.for([
  ['closes', 'destroy'],
  ['resets', 'resetAndDestroy'],
] as const)('the whole pipeline runs if its client %s the connection without reading', SLOW, async ([, close]) => {
  const { call, open, untilAlone } = await server();
  const socket = await open();
  // It fits into the kernel's buffers, but is longer than `pending-limit`.
  socket.write('INCR n\r\n'.repeat(6000), () => socket[close]());
  await until('the pipeline has begun', async () => (await call('GET', 'n')) !== '0');
  await untilAlone();
  await until('all commands have run', async () => (await call('GET', 'n')) === '6000', 20_000);
});

it('the pipeline of a client that has closed ends at a blocking command', SLOW, async () => {
  const { call, open, untilAlone } = await server();
  await call('RPUSH', 'jobs', 'job');
  const socket = await open();
  socket.write(`${'INCR n\r\n'.repeat(3000)}BLPOP jobs 0\r\nINCR n\r\n`, () => socket.destroy());
  await until('the pipeline has begun', async () => (await call('GET', 'n')) !== '0');
  await untilAlone();
  expect([await call('GET', 'n'), await call('LLEN', 'jobs')]).toEqual(['3000', '1']);
});

it('an idle connection does not keep its last arguments', SLOW, async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const { open } = await server();
  const value = Buffer.alloc(4 << 20);
  const requests = [['PUBLISH', 'news'], ['SISMEMBER', 'set'], ['NOSUCH']].map(words =>
    encodeRequest([...words, value]),
  );
  const send = async (request: Buffer): Promise<void> => {
    const socket = await open();
    socket.write(request);
    await once(socket, 'data');
  };
  for (const request of requests) await send(request);
  collect();
  const before = process.memoryUsage().arrayBuffers;
  for (let i = 0; i < 10; i++) for (const request of requests) await send(request);
  await until(
    'the arguments are freed',
    () => {
      collect();
      return process.memoryUsage().arrayBuffers - before < 5 * value.length;
    },
    20_000,
  );
});
