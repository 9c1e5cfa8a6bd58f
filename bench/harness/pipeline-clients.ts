import { connect, type Socket } from 'node:net';
import RedisParser from 'redis-parser';
import { encodeRequest } from '../../src/protocol/resp/request-encoder.ts';
import { login } from './contestant.ts';

/** Commands that repeat after `count`. */
export interface Commands {
  readonly count: number;
  at(index: number): readonly string[];
}

export interface ClientOptions {
  readonly port: number;
  readonly password?: string | undefined;
  readonly db: number;
  readonly connections: number;
  readonly pipeline: number;
}

/** A connection with one pipeline in flight. */
class Client {
  readonly #socket: Socket;
  #awaited = 0;
  #replied = Promise.withResolvers<void>();

  constructor(port: number) {
    const fail = (error: Error): void => this.#replied.reject(error);
    const returnReply = (): void => void (--this.#awaited === 0 && this.#replied.resolve());
    const parser = new RedisParser({ returnReply, returnError: fail, returnFatalError: fail, returnBuffers: true });
    this.#socket = connect({ host: '127.0.0.1', port, noDelay: true });
    this.#socket.on('data', (chunk: Buffer) => parser.execute(chunk)).on('error', fail);
    this.#socket.on('end', () => fail(new Error(`The server at port ${port} has closed a connection`)));
  }

  send(bytes: Buffer, commands: number): Promise<void> {
    this.#awaited = commands;
    this.#replied = Promise.withResolvers();
    this.#socket.write(bytes);
    return this.#replied.promise;
  }

  close(): void {
    this.#socket.destroy();
  }
}

/**
 * Clients in a closed loop that send an exact number of commands at a time, and stay connected in between. The
 * pipelines are encoded in advance. The methods throw an error reply as an Error.
 */
export class PipelineClients {
  readonly #clients: readonly Client[];
  readonly #pipelines: readonly Buffer[];
  readonly #depth: number;
  #sent = 0;

  private constructor({ port, connections, pipeline }: ClientOptions, { count, at }: Commands) {
    this.#depth = pipeline;
    this.#pipelines = Array.from({ length: Math.ceil(count / pipeline) }, (_, i) =>
      encode(Array.from({ length: pipeline }, (_, k) => at((i * pipeline + k) % count))),
    );
    this.#clients = Array.from({ length: connections }, () => new Client(port));
  }

  static async connect(options: ClientOptions, commands: Commands): Promise<PipelineClients> {
    const clients = new PipelineClients(options, commands);
    const setup = [...login(options.password), ['SELECT', String(options.db)]];
    await Promise.all(clients.#clients.map(client => client.send(encode(setup), setup.length)));
    return clients;
  }

  /** Sends the next `count` commands, rounded up to whole pipelines. */
  async run(count: number): Promise<void> {
    const pipelines = this.#pipelines;
    const end = this.#sent + Math.ceil(count / this.#depth);
    const loop = async (client: Client): Promise<void> => {
      while (this.#sent < end) await client.send(pipelines[this.#sent++ % pipelines.length]!, this.#depth);
    };
    await Promise.all(this.#clients.map(loop));
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }
}

/** Sends each command once, on new connections. */
export async function sendCommands(options: ClientOptions, commands: Commands): Promise<void> {
  const clients = await PipelineClients.connect(options, commands);
  await clients.run(commands.count).finally(() => clients.close());
}

function encode(commands: readonly (readonly string[])[]): Buffer {
  return Buffer.concat(commands.map(command => encodeRequest(command)));
}
