import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

/**
 * TCP proxies that delay all bytes, and can be partitioned. A partition is silent, as between real data centres:
 * connections stay open, and what is sent or in flight is lost.
 */
export class WideAreaNetwork {
  /** The bytes that have entered the network, except during partitions. */
  bytes = 0;
  readonly #oneWayMs: number;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #isCut = false;

  constructor(roundTripMs: number) {
    this.#oneWayMs = roundTripMs / 2;
  }

  /** @returns the port that leads to this one across the network. */
  async routeTo(port: number): Promise<number> {
    const server = createServer({ noDelay: true }, from => {
      this.#track(from);
      if (this.#isCut) return void from.resume();
      const to = this.#track(connect({ port, host: '127.0.0.1', noDelay: true }));
      this.#forward(from, to);
      this.#forward(to, from);
    });
    this.#servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return (server.address() as AddressInfo).port;
  }

  cut(): void {
    this.#isCut = true;
  }

  /** Resets the existing connections, whose streams have gaps. */
  heal(): void {
    this.#isCut = false;
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket));
  }

  /** Timers of equal duration fire in order. */
  #forward(from: Socket, to: Socket): void {
    const later = (action: () => void): void => {
      if (!this.#isCut) setTimeout(() => this.#isCut || action(), this.#oneWayMs);
    };
    from.on('data', chunk => {
      if (!this.#isCut) this.bytes += chunk.length;
      later(() => to.write(chunk));
    });
    from.on('close', () => later(() => to.end()));
  }
}
