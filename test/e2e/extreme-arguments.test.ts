// @module-tag slow
// @module-tag heavy

import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it } from 'vitest';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { encodeRequest } from '../../src/protocol/resp/request-encoder.ts';
import { type Call, COMMANDS, callOf, ENDLESS, ExtremeCalls, SET_UP } from '../commands/extreme-calls.ts';
import { seedRange } from '../sim/seed-range.ts';
import { isLong, LONG_ONLY } from '../support/long.ts';
import { startCluster, type TestCluster, untilConverged } from './test-cluster.ts';

const STRONG_DB = 3;

/** Enough for several reads of a socket, and for a log entry that is referenced instead of copied. */
const HUGE_BYTES = 100_000;

/** One call in this many is sent. It is coprime to the two extremes of an argument. `test/commands` runs all calls. */
const STRIDE = isLong ? 1 : 11;

const LAST = 'the last reply';

/** Commands that may block for good, or stop other clients. */
const MAY_WAIT = /^(?:wait|waitaof|debug\|sleep)$/;

/** Pipelines the calls on a new connection, and waits for all replies. */
async function send(port: number, calls: readonly Call[]): Promise<void> {
  const socket = connect(port, '127.0.0.1');
  await once(socket, 'connect');
  for (const call of [...calls, callOf(['RESET']), callOf(['ECHO', LAST])]) socket.write(encodeRequest(call));
  let tail = '';
  for await (const chunk of socket) {
    tail = (tail + chunk.subarray(-100).toString('latin1')).slice(-100);
    if (tail.includes(LAST)) return;
  }
  expect.fail(`the node has closed the connection after ${JSON.stringify(tail)}`);
}

async function expectHealthy(cluster: TestCluster): Promise<void> {
  for (const [i, node] of cluster.nodes.entries()) {
    expect(await cluster.client(i, STRONG_DB).set('alive', 'yes')).toBe('OK');
    expect(await cluster.client(i).info('coterie')).toMatch(/^internal_errors:0\r$/m);
    expect(node.output).not.toMatch(/has failed|differs from the leader/);
  }
  await untilConverged(cluster.client(0), 0, 1, 2);
}

it.each(seedRange(5, 1))('Real nodes reply to every command with extreme arguments: seed %i', async seed => {
  const cluster = await startCluster(3, ['--maxmemory', '200mb']);
  const calls = new ExtremeCalls(new SeededRandom(seed), HUGE_BYTES);
  for (const [i, command] of COMMANDS.entries()) {
    if (MAY_WAIT.test(command.fullName)) continue;
    const own = [...calls.of(command, 1)].filter(
      (call, at) => (at === 0 || at % STRIDE === seed % STRIDE) && !call.includes(ENDLESS),
    );
    // In a transaction, no command blocks.
    const body = command.blocking ? own.flatMap(call => [callOf(['MULTI']), call, callOf(['EXEC'])]) : own;
    const isInOthers = command.isOnFields || command.definition.scope === 'keys';
    for (const db of isInOthers ? [STRONG_DB, (seed + i) % 3] : [STRONG_DB])
      await send(cluster.nodes[i % 3]!.port, [
        callOf(['SELECT', `${db}`]),
        ...(command.hasKeys ? SET_UP : []),
        ...body,
      ]);
  }
  await expectHealthy(cluster);
});

it('A score of 512 MiB gets an error', LONG_ONLY, async () => {
  const cluster = await startCluster(3);
  const digits = Buffer.alloc(512 << 20, '1');
  for (const db of [0, STRONG_DB])
    await expect(cluster.client(0, db).call('ZADD', 'z', digits, 'm')).rejects.toThrow(
      'ERR value is not a valid float',
    );
  await expectHealthy(cluster);
});
