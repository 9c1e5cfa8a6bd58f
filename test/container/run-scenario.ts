import { connect } from 'node:net';
import { knownCommand } from '../../src/commands/execution/command-lookup.ts';
import { type Args, encode, ReplySplitter, shown } from '../black-box/resp.ts';
import { DEADLINE_MS } from '../support/until.ts';
import { type Case, expand, MIB, type Scenario } from './cases.ts';

/** The documented size for a container of 512 MiB. Keyspace events add to the cost of each write. */
export const SERVER_FLAGS = [
  ...'--bind 127.0.0.1 --maxmemory 100mb --appendonly yes --notify-keyspace-events KEA'.split(' '),
  '--save',
  '',
];
const FILLED_BYTES = 92 * MIB;

/** So the size that is accepted has at least this share of the largest one that would be. */
const STEP = 0.7;

/** Errors that state a limit. Any other is a mistake in the case, or a failure. */
const REFUSAL =
  /OOM|memory|at most|more than|too (long|large|many|big)|exceeds|out of range|Protocol error|EXECABORT|no room|CLOSED/;

/** A `coterie server` with little memory, which keeps its data directory between starts. */
export interface SmallNode {
  readonly port: number;
  start(): Promise<void>;
  kill(): Promise<void>;
}

/**
 * Fills a new node, runs each case at the largest size that the node accepts, and restarts it after a kill.
 *
 * @returns the cases in which the node died, or replied with an error that states no limit.
 * @throws if it cannot restart, or loses keys.
 */
export async function runScenario(
  node: SmallNode,
  scenario: Scenario,
  report: (line: string) => void,
): Promise<readonly string[]> {
  const failures: string[] = [];
  const { port } = node;
  await node.start();
  let hasData = false;
  for (const each of scenario.cases) {
    const name = each.name.length > 100 ? `${each.name.slice(0, 30)} … ${each.name.slice(-65)}` : each.name;
    try {
      if (!hasData) await writeData(port, scenario);
      await fill(port);
      report(`${name}: ${await runCase(port, each)}`);
    } catch (error) {
      failures.push(`${name}: ${(error as Error).message}`);
      await node.kill();
      await node.start().catch(cause => Promise.reject(new Error(`${failures.at(-1)}, and ${cause.message}`)));
      report(`FAILED ${failures.at(-1)}`);
    }
    hasData = !each.destroys;
  }
  // Otherwise a cache could evict keys between the two counts.
  await must(port, [['CONFIG', 'SET', 'maxmemory-policy', 'noeviction']]);
  const before = await must(port, [['DBSIZE']]);
  await node.kill();
  await node.start();
  const after = await must(port, [['DBSIZE']]);
  if (after !== before) throw new Error(`DBSIZE was ${shown(before)}, and is ${shown(after)} after a restart`);
  return failures;
}

async function writeData(port: number, { data, isCache }: Scenario): Promise<void> {
  await must(port, [['FLUSHALL'], ['CONFIG', 'SET', 'maxmemory-policy', isCache ? 'volatile-lru' : 'noeviction']]);
  const commands = Iterator.from(data());
  for (let some: Args[] = [], words = 0, next = commands.next(); !next.done;) {
    some.push(next.value);
    words += next.value.length;
    next = commands.next();
    if (words < 100_000 && !next.done) continue;
    await must(port, some);
    [some, words] = [[], 0];
  }
}

let ballastKeys = 0;

async function fill(port: number): Promise<void> {
  for (; ; ballastKeys += 1_000) {
    const info = await must(port, [['INFO', 'memory']]);
    if (Number(/used_memory:(\d+)/.exec(info)![1]) >= FILLED_BYTES) return;
    const ballast = expand(`MSETEX # (ballast:% ${'x'.repeat(2_000)})... EX 99999`, 1_000, ballastKeys);
    // With tiny keys, writes are refused before `used_memory` gets there.
    if ((await send(port, [ballast])).error?.startsWith('OOM')) return;
  }
}

async function runCase(port: number, { maxSize, commands, mayBeRefused }: Case): Promise<string> {
  let error: string | undefined;
  for (let size = maxSize; size > 0; size = Math.floor(STEP * size)) {
    ({ error } = await send(port, pastMaxMemory(commands(size))));
    const after = await send(port, [['DEL', 'to']]);
    if (after.error !== undefined) throw new Error(`after size ${size}, DEL got ${shown(after.error)}`);
    if (error === undefined) return maxSize === 1 ? 'ran' : `ran at size ${size}`;
    if (!REFUSAL.test(error)) throw new Error(`${shown(error)} at size ${size}`);
  }
  if (!mayBeRefused) throw new Error(`${shown(error)} at every size`);
  return shown(error, 40);
}

/** Only in a transaction may a command store more than `maxmemory` leaves. */
function pastMaxMemory(commands: readonly Args[]): readonly Args[] {
  const command = knownCommand([Buffer.from(commands[0]![0]!)]);
  return commands.length === 1 && command?.mayGrow ? [['MULTI'], ...commands, ['EXEC']] : commands;
}

/** @returns the first reply. */
async function must(port: number, commands: readonly Args[]): Promise<string> {
  const { first, error } = await send(port, commands);
  if (error !== undefined) throw new Error(`${commands[0]![0]} got ${shown(error)}`);
  return first!;
}

interface Outcome {
  first?: string;
  /** The first one, even within an array. */
  error?: string | undefined;
}

/** Runs a pipeline on a new connection. Subscriptions have many replies, so a final `RESET` marks the end. */
function send(port: number, commands: readonly Args[]): Promise<Outcome> {
  const outcome: Outcome = {};
  const splitter = new ReplySplitter();
  const socket = connect(port, '127.0.0.1').setEncoding('latin1');
  socket.write(encode([...commands, ['RESET']]));
  return new Promise(resolve => {
    const end = (error?: string): void => {
      resolve({ ...outcome, error: outcome.error ?? error });
      socket.destroy();
    };
    socket.setTimeout(DEADLINE_MS, () => end('no reply'));
    socket.on('error', () => {}).on('close', () => end('CLOSED'));
    socket.on('data', (chunk: string) => {
      for (const reply of splitter.push(chunk)) {
        if (reply === '+RESET\r\n') return end();
        outcome.first ??= reply;
        outcome.error ??= (reply[0] === '-' ? /^-(.*)/ : /\r\n-([A-Z]{3,} .*)/).exec(reply)?.[1];
      }
    });
  });
}
