import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Visitor } from '../../node/admin/visitors.ts';
import type { Node } from '../../node/node.ts';
import type { Log } from '../../ports/log.ts';
import type { BusAddress } from '../../ports/outbox.ts';
import { CONSOLE_ROUTES } from '../console/console-routes.ts';
import { listen } from '../listen.ts';

/** The port for metrics, health and the console. */
export class HttpServer {
  readonly #address: BusAddress;
  readonly #log: Log;
  readonly #server: Server = createServer((request, response) => this.#answer(request, response));
  #node: Node | undefined;

  constructor(address: BusAddress, log: Log) {
    this.#address = address;
    this.#log = log;
  }

  /** @returns the address in use. @throws the system's error when the address is not available. */
  listen(): Promise<BusAddress> {
    return listen(this.#server, this.#address, ({ message }) =>
      this.#log.warn('HTTP port failed', { reason: message }),
    );
  }

  /** From now on requests are about this node. */
  serve(node: Node): void {
    this.#node = node;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    const url = URL.parse(request.url!, 'http://node');
    const route = url === null ? undefined : CONSOLE_ROUTES[url.pathname];
    const node = this.#node;
    if (route === undefined || node === undefined) return void response.writeHead(node ? 404 : 503).end();
    route({ request, response, url: url!, node, admit: () => admit(node, request, response) });
  }
}

function admit(node: Node, request: IncomingMessage, response: ServerResponse): Visitor | undefined {
  const pair = Buffer.from(request.headers.authorization?.replace(/^Basic /i, '') ?? '', 'base64');
  const colon = pair.indexOf(':');
  const login = colon < 0 ? undefined : { user: pair.toString('latin1', 0, colon), password: pair.subarray(colon + 1) };
  const visitor = node.visitors.admit(login, `${request.socket.remoteAddress}:${request.socket.remotePort}`);
  if (visitor === undefined) response.writeHead(401).end();
  return visitor;
}
