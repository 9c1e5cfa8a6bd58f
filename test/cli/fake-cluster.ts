import { createServer, type Server, type Socket } from 'node:net';
import RedisParser from 'redis-parser';
import { onTestFinished } from 'vitest';

const bulk = (text: string) => `$${Buffer.byteLength(text)}\r\n${text}\r\n`;
export const array = (items: readonly string[]) => `*${items.length}\r\n${items.join('')}`;
export const fields = (of: Readonly<Record<string, string>>) => array(Object.entries(of).flat().map(bulk));

/** A fake node that sends scripted replies and records the requests. */
export class FakeCluster {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  /** The arguments of each request, in latin1. */
  readonly requests: string[][] = [];
  /** `db/key` and the rest of its SET. */
  readonly held = new Map<string, readonly string[]>();
  keyspaces = [fields({ db: '0', name: 'eventual' }), fields({ db: '1', name: 'quorum' })];
  nodes = [fields({ name: 'n1', status: 'alive', myself: 'yes', client: '127.0.0.1:1' })];
  /** Overrides the reply; undefined keeps the default handling. A transaction's commands come after its `EXEC`. */
  answer: (words: readonly string[]) => string | undefined = () => undefined;

  private constructor(server: Server) {
    this.#server = server;
    server.on('connection', socket => this.#serve(socket));
  }

  /** It runs until the end of the current test. */
  static start(): Promise<FakeCluster> {
    const server = createServer();
    const cluster = new FakeCluster(server);
    onTestFinished(() => cluster.stop());
    return new Promise(resolve => server.listen(0, '127.0.0.1', () => resolve(cluster)));
  }

  get port(): string {
    return String((this.#server.address() as { port: number }).port);
  }

  stop(): void {
    this.#server.close();
    this.hangUp();
  }

  hangUp(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #serve(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('error', () => {});
    let db = '0';
    let queued: (readonly string[])[] | undefined;
    const run = (words: readonly string[]): string => {
      const answer = this.answer(words);
      if (words[0] === 'SELECT' && answer === undefined) db = words[1]!;
      return answer ?? this.#answerTo(words, db);
    };
    const receive = (words: readonly string[]): string => {
      if (words[0] === 'MULTI') queued = [];
      else if (queued === undefined) return run(words);
      else if (words[0] === 'EXEC') {
        const commands = queued;
        queued = undefined;
        return this.answer(words) ?? array(commands.map(run));
      } else queued.push(words);
      return '+OK\r\n';
    };
    const parser = new RedisParser({
      returnBuffers: true,
      returnReply: (request: readonly Buffer[]) => {
        const words = request.map(word => word.toString('latin1'));
        this.requests.push(words);
        socket.write(receive(words));
      },
      returnError: () => {},
    });
    socket.on('data', (chunk: Buffer) => parser.execute(chunk));
  }

  #answerTo([command, ...rest]: readonly string[], db: string): string {
    if (command === 'SET') this.held.set(`${db}/${rest[0]}`, rest.slice(1));
    if (command === 'DEL') this.held.delete(`${db}/${rest[0]}`);
    if (rest[0] === 'KEYSPACES') return array(this.keyspaces);
    if (rest[0] === 'NODES') return array(this.nodes);
    if (rest[0] === 'BACKUP') return bulk(`/backups/${rest[1]}/n1`);
    return '+OK\r\n';
  }
}
