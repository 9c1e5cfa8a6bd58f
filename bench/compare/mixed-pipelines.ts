import { connect } from 'node:net';
import { encodeRequest } from '../../src/protocol/resp/request-encoder.ts';
import { login } from '../harness/contestant.ts';
import { benchmarkKey } from '../harness/fill.ts';
import type { BenchmarkRun } from '../harness/redis-benchmark.ts';

const OK = '+OK\r\n';
const TIMEOUT_MS = 30_000;

interface Pipeline {
  readonly bytes: Buffer;
  readonly replyBytes: number;
}

/**
 * Prepares pipelines in which each command is a `GET` or a `SET` at random, which redis-benchmark cannot send. To be as
 * cheap as that, the client encodes them in advance and only counts the bytes of the replies. So every key must exist,
 * with a value of `valueBytes`.
 *
 * @returns a function that sends about `requests` commands.
 */
export function mixedPipelines(load: Omit<BenchmarkRun, 'command' | 'requests'>) {
  const value = 'x'.repeat(load.valueBytes);
  const encode = (commands: readonly string[][]): Pipeline => ({
    bytes: Buffer.concat(commands.map(command => encodeRequest(command))),
    replyBytes: commands.map(([name]) => (name === 'GET' ? `$${value.length}\r\n${value}\r\n` : OK)).join('').length,
  });
  const randomCommand = (): string[] => {
    const key = benchmarkKey(Math.floor(Math.random() * load.keys));
    return Math.random() < 0.5 ? ['GET', key] : ['SET', key, value];
  };
  const setup = encode([...login(load.password), ['SELECT', String(load.db)]]);
  const pipelines = Array.from({ length: Math.ceil((2 * load.keys) / load.pipeline) }, () =>
    encode(Array.from({ length: load.pipeline }, randomCommand)),
  );
  let sent = 0;
  return async (requests: number): Promise<{ requestsPerSecond: number }> => {
    const end = sent + requests / load.pipeline;
    const next = () => (sent < end ? pipelines[sent++ % pipelines.length] : undefined);
    const startMs = performance.now();
    await Promise.all(Array.from({ length: load.connections }, () => runConnection(load.port, setup, next)));
    return { requestsPerSecond: (1_000 * requests) / (performance.now() - startMs) };
  };
}

function runConnection(port: number, first: Pipeline, next: () => Pipeline | undefined): Promise<void> {
  const buffer = Buffer.alloc(16 * 1024);
  let awaitedBytes = 0;
  const send = (pipeline: Pipeline | undefined): void => {
    if (pipeline === undefined) return void socket.destroy();
    awaitedBytes = pipeline.replyBytes;
    socket.write(pipeline.bytes);
  };
  const fail = () =>
    socket.destroy(new Error(`Replies have an unexpected length: ${buffer.toString('latin1', 0, 200)}`));
  const callback = (bytes: number): boolean => {
    awaitedBytes -= bytes;
    if (awaitedBytes === 0) send(next());
    else if (awaitedBytes < 0) fail();
    return true;
  };
  const socket = connect({ host: '127.0.0.1', port, noDelay: true, onread: { buffer, callback } });
  socket.setTimeout(TIMEOUT_MS, fail).on('end', fail);
  send(first);
  return new Promise((resolve, reject) => socket.on('error', reject).on('close', () => resolve()));
}
