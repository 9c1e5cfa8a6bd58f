import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import type { BenchmarkResult } from './redis-benchmark.ts';

/** An RPC of etcd's KV service (`rpc.proto`): a put, or a linearizable single-key range. */
export type EtcdOperation = 'Put' | 'Range';

const TIMEOUT_MS = 120_000;
const [KEY, VALUE] = [1, 2];

/**
 * Sends unpipelined requests to an etcd member. `h2load` repeats the same bytes, so it uses as little CPU as
 * `redis-benchmark`, and all requests use one key.
 */
export async function runH2load(
  port: number,
  operation: EtcdOperation,
  run: { readonly connections: number; readonly requests: number; readonly valueBytes: number },
): Promise<BenchmarkResult> {
  const directory = temporaryDirectory();
  const [request, log] = [join(directory, 'request'), join(directory, 'log')];
  const key = field(KEY, Buffer.from('key:000000000001'));
  const value = field(VALUE, Buffer.alloc(run.valueBytes, 'x'));
  writeFileSync(request, grpcMessage(operation === 'Put' ? Buffer.concat([key, value]) : key));
  const flags = [
    '-c',
    String(run.connections),
    '-m',
    '1',
    '-n',
    String(run.requests),
    '-d',
    request,
    '--log-file',
    log,
  ];
  const headers = ['-H', 'content-type: application/grpc', '-H', 'te: trailers'];
  const url = `http://127.0.0.1:${port}/etcdserverpb.KV/${operation}`;
  const output = await new Promise<string>((resolve, reject) => {
    execFile('h2load', [...flags, ...headers, url], { timeout: TIMEOUT_MS }, (error, stdout) =>
      error === null ? resolve(stdout) : reject(error),
    );
  });
  const rate = /finished in .*?, ([\d.]+) req\/s/.exec(output)?.[1];
  if (rate === undefined || !output.includes(' 0 failed')) throw new Error(`h2load failed: ${output}`);
  return { requestsPerSecond: Number(rate), ...latenciesIn(readFileSync(log, 'utf8')) };
}

/** A length-delimited field of Protocol Buffers. */
function field(number: number, bytes: Buffer): Buffer {
  return Buffer.concat([Buffer.of((number << 3) | 2), varint(bytes.length), bytes]);
}

function varint(value: number): Buffer {
  return value < 128 ? Buffer.of(value) : Buffer.concat([Buffer.of((value & 127) | 128), varint(value >>> 7)]);
}

/** An uncompressed, length-prefixed gRPC message. */
function grpcMessage(message: Buffer): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

/** Each line has the start, the status and the duration in microseconds. */
function latenciesIn(log: string): Omit<BenchmarkResult, 'requestsPerSecond'> {
  const sorted = Float64Array.from(log.trimEnd().split('\n'), line => Number(line.split('\t')[2]) / 1000).sort();
  const at = (share: number) => sorted[Math.floor((sorted.length - 1) * share)]!;
  return { p50Ms: at(0.5), p99Ms: at(0.99), maxMs: at(1) };
}
