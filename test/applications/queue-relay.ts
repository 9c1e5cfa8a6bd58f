import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import { type Args, isNull, ReplySplitter, stringsOf, succeeded } from '../black-box/resp.ts';
import { textOf } from '../compatibility/replies.ts';
import { until } from '../support/until.ts';

/**
 * Relays the connections of queues that use `RPUSH` and `LPOP`, and records their jobs as `<key> <value>`. It can pause
 * the queues, so that a node dies while none of their commands is in flight.
 */
export class QueueRelay {
  /** The jobs of acknowledged `RPUSH` commands. */
  readonly pushed: string[] = [];
  /** The jobs that `LPOP` has returned. */
  readonly popped: string[] = [];
  /** The number of connections that the server's side has closed. */
  brokenConnections = 0;
  readonly #server = createServer({ noDelay: true });
  /** The commands that await a reply, for each open connection. */
  readonly #inFlight = new Map<Socket, Args[]>();
  /** A push to this key starts a pause. */
  #pauseKey: string | undefined;
  /** Resolves at the end of the current pause. */
  #pause: PromiseWithResolvers<void> | undefined;

  /** Starts a relay to a port of 127.0.0.1, which runs until the end of the test. */
  static async start(port: number): Promise<QueueRelay> {
    const relay = new QueueRelay();
    relay.#server.on('connection', client => relay.#relay(client, connect({ host: '127.0.0.1', port, noDelay: true })));
    await once(relay.#server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void relay.#server.close());
    return relay;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Holds back all commands after the next push to `key`, and runs `action` once the earlier ones have their replies. */
  async pauseAfterPush(key: string, action: () => Promise<void>): Promise<void> {
    this.#pauseKey = key;
    const isIdle = () => this.#inFlight.values().every(commands => commands.length === 0);
    await until(`a push to ${key} is acknowledged`, () => this.#pause !== undefined && isIdle());
    await action();
    this.#pause!.resolve();
    this.#pause = this.#pauseKey = undefined;
  }

  #relay(client: Socket, server: Socket): void {
    const [requests, replies] = [new ReplySplitter(), new ReplySplitter()];
    const inFlight: Args[] = [];
    this.#inFlight.set(server, inFlight);
    client.setEncoding('latin1').on('data', async (chunk: string) => {
      if (this.#pause !== undefined) await this.#pause.promise;
      for (const request of requests.push(chunk)) {
        const args = stringsOf(request);
        if (args[0] === 'rpush' && args[1] === this.#pauseKey) this.#pause ??= Promise.withResolvers();
        inFlight.push(args);
        server.write(request, 'latin1');
      }
    });
    server.setEncoding('latin1').on('data', (chunk: string) => {
      for (const reply of replies.push(chunk)) this.#record(inFlight.shift()!, reply);
      client.write(chunk, 'latin1');
    });
    server.on('close', () => {
      if (!client.destroyed) this.brokenConnections++;
      this.#inFlight.delete(server);
      client.end();
    });
    client.on('close', () => server.destroy());
    for (const socket of [client, server]) socket.on('error', () => {});
  }

  #record([name, key, value]: Args, reply: string): void {
    if (!succeeded(reply) || isNull(reply)) return;
    if (name === 'rpush') this.pushed.push(`${key} ${value}`);
    if (name === 'lpop') this.popped.push(`${key} ${textOf(reply)}`);
  }
}
