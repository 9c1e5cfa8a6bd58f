import { execFile } from 'node:child_process';
import { sha1Hex } from '../../src/lib/sha.ts';

/** The script of the case `EVALSHA`: a fixed-window rate limiter. */
export const RATE_LIMITER = `
  local count = redis.call('incr', KEYS[1])
  if count == 1 then redis.call('pexpire', KEYS[1], ARGV[1]) end
  return {count, redis.call('pttl', KEYS[1])}`;

/** redis-benchmark replaces `__rand_int__` by a number below `keys`, and this `value` by one of `valueBytes`. */
const COLLECTION_COMMANDS = {
  HSET: 'HSET bench:hash field:__rand_int__ value',
  HGET: 'HGET bench:hash field:__rand_int__',
  LPUSH: 'LPUSH bench:list value',
  RPOP: 'RPOP bench:list',
  ZADD: 'ZADD bench:zset __rand_int__ member:__rand_int__',
  ZINCRBY: 'ZINCRBY bench:zset 1 member:__rand_int__',
  ZRANGE: 'ZRANGE bench:zset 0 9 REV WITHSCORES',
} as const;

const CUSTOM_COMMANDS = {
  ...COLLECTION_COMMANDS,
  INCR: 'INCR counter:__rand_int__',
  EVALSHA: `EVALSHA ${sha1Hex(Buffer.from(RATE_LIMITER))} 1 limit:__rand_int__ 3600000`,
} as const;

export type BenchmarkCommand = 'GET' | 'SET' | keyof typeof CUSTOM_COMMANDS;

/** One run of `redis-benchmark`. */
export interface BenchmarkRun {
  readonly port: number;
  readonly password?: string | undefined;
  readonly db: number;
  readonly command: BenchmarkCommand;
  readonly pipeline: number;
  readonly connections: number;
  /** The number of distinct keys, from `key:000000000000` up. Each request picks one at random. */
  readonly keys: number;
  readonly valueBytes: number;
  readonly requests: number;
  /** The server's certificate is not verified. */
  readonly usesTls?: boolean;
}

export interface BenchmarkResult {
  readonly requestsPerSecond: number;
  /** As redis-benchmark measures it: from the write of a pipeline to the read of its reply. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

const TIMEOUT_MS = 120_000;

/** A server replied with an error. redis-benchmark exits at the first one. */
export class ErrorReply extends Error {
  override readonly name = 'ErrorReply';
}

/** @throws ErrorReply, or, after another failure, an Error with the output of redis-benchmark. */
export function runRedisBenchmark(run: BenchmarkRun): Promise<BenchmarkResult> {
  const flags = ['-h', '127.0.0.1', '-p', run.port, '--dbnum', run.db, '--csv'];
  flags.push('-P', run.pipeline, '-c', run.connections, '-r', run.keys, '-d', run.valueBytes, '-n', run.requests);
  if (run.password !== undefined) flags.push('-a', run.password);
  if (run.usesTls) flags.push('--tls', '--insecure');
  const words = wordsOf(run);
  const what = words.length === 1 ? ['-t', run.command.toLowerCase()] : words;
  return new Promise((resolve, reject) => {
    execFile('redis-benchmark', [...flags.map(String), ...what], { timeout: TIMEOUT_MS }, (error, stdout, stderr) => {
      const errorReply = /^Error from server: (.*)$/m.exec(stdout + stderr)?.[1];
      if (errorReply !== undefined) reject(new ErrorReply(errorReply));
      else if (error !== null) reject(new Error(`redis-benchmark failed: ${stdout}${stderr}${error.message}`));
      else resolve(parseResult(stdout, words.join(' ')));
    });
  });
}

/** The command as redis-benchmark gets it: its name alone for a built-in test. */
function wordsOf({ command, valueBytes }: BenchmarkRun): readonly string[] {
  if (command === 'GET' || command === 'SET') return [command];
  return CUSTOM_COMMANDS[command].split(' ').map(word => (word === 'value' ? 'x'.repeat(valueBytes) : word));
}

/** Parses the output of `redis-benchmark --csv`. @param command as redis-benchmark prints it. */
export function parseResult(csv: string, command: string): BenchmarkResult {
  const rows = csv
    .split('\n')
    .filter(line => line.startsWith('"'))
    .map(line => line.split(',').map(cell => cell.slice(1, -1)));
  const header = rows[0];
  const row = rows.find(cells => cells[0] === command);
  if (header === undefined || row === undefined)
    throw new Error(`redis-benchmark printed no row for ${command}: ${csv}`);
  const cell = (name: string) => {
    const value = Number(row[header.indexOf(name)]);
    if (!Number.isFinite(value)) throw new Error(`redis-benchmark printed no ${name}: ${csv}`);
    return value;
  };
  return {
    requestsPerSecond: cell('rps'),
    p50Ms: cell('p50_latency_ms'),
    p99Ms: cell('p99_latency_ms'),
    maxMs: cell('max_latency_ms'),
  };
}
