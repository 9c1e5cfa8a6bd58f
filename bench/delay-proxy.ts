/**
 * A TCP proxy on the loopback interface that delays both directions, for less time than a timer can. It sleeps while it
 * holds data, so it suits only one request at a time.
 *
 *     node bench/delay-proxy.ts PORT TARGET_PORT DELAY_MS
 */
import { connect, createServer, type Socket } from 'node:net';

const [port, targetPort, delayMs] = process.argv.slice(2).map(Number);
const sleeper = new Int32Array(new SharedArrayBuffer(4));
/** What has arrived in this event-loop iteration. It is delayed together. */
const held: (() => void)[] = [];

function release(): void {
  Atomics.wait(sleeper, 0, 0, delayMs);
  for (const write of held.splice(0)) write();
}

function relay(from: Socket, to: Socket): void {
  from.on('data', chunk => {
    if (held.push(() => to.write(chunk)) === 1) setImmediate(release);
  });
  from.on('close', () => to.destroy()).on('error', () => from.destroy());
}

createServer({ noDelay: true }, client => {
  const target = connect({ host: '127.0.0.1', port: targetPort!, noDelay: true });
  relay(client, target);
  relay(target, client);
}).listen(port, '127.0.0.1', () => process.stdout.write('listening\n'));
