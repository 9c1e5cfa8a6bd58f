import { once } from 'node:events';
import { connect } from 'node:net';
import RedisParser from 'redis-parser';
import { encodeRequest } from '../../src/protocol/resp/request-encoder.ts';
import { login } from './contestant.ts';

export interface ClosedLoop {
  readonly port: number;
  readonly password?: string | undefined;
  readonly db: number;
  readonly clients: number;
  readonly seconds: number;
  /** Awaited after each operation. */
  pace?(): Promise<void>;
  /** The commands of the next operation. They are sent together, and it ends with their last reply. */
  operation(): readonly (readonly string[])[];
}

export interface LoopResult {
  readonly operations: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** Runs clients that each have one operation in flight. @throws an error reply as an Error. */
export async function runClosedLoop(loop: ClosedLoop): Promise<LoopResult> {
  const startMs = performance.now();
  const clients = Array.from({ length: loop.clients }, () => runClient(loop, startMs + 1_000 * loop.seconds));
  const latencies = (await Promise.all(clients)).flat().toSorted((a, b) => a - b);
  const quantile = (share: number): number => latencies[Math.floor(share * latencies.length)]!;
  const perSecond = (1_000 * latencies.length) / (performance.now() - startMs);
  return { operations: latencies.length, perSecond, p50Ms: quantile(0.5), p99Ms: quantile(0.99) };
}

/** @returns the latencies. */
async function runClient({ port, password, db, operation, pace }: ClosedLoop, endMs: number): Promise<number[]> {
  const socket = connect({ host: '127.0.0.1', port, noDelay: true });
  await once(socket, 'connect');
  let awaited = 0;
  let replied = Promise.withResolvers<void>();
  const fail = (error: Error): void => replied.reject(error);
  const returnReply = (): void => void (--awaited === 0 && replied.resolve());
  const parser = new RedisParser({ returnReply, returnError: fail, returnFatalError: fail });
  socket.on('data', (chunk: Buffer) => parser.execute(chunk)).on('error', fail);
  const call = (commands: readonly (readonly string[])[]): Promise<void> => {
    awaited = commands.length;
    replied = Promise.withResolvers();
    socket.write(Buffer.concat(commands.map(command => encodeRequest(command))));
    return replied.promise;
  };
  const latencies: number[] = [];
  try {
    await call([...login(password), ['SELECT', String(db)]]);
    for (let sentMs = performance.now(); sentMs < endMs; sentMs = performance.now()) {
      await call(operation());
      latencies.push(performance.now() - sentMs);
      if (pace !== undefined) await pace();
    }
  } finally {
    socket.destroy();
  }
  return latencies;
}
