import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { expect, it, onTestFinished } from 'vitest';
import { run } from '../cli/server-process.ts';
import { untilShards } from '../e2e/shards-of.ts';
import { flagsOf, ON_DISK, PRESET, startCluster } from '../e2e/test-cluster.ts';
import { until } from '../support/until.ts';
import { HERE, JAVA } from './writer.ts';

const KEYS = 80;
const LIMIT_MS = 120_000;

/**
 * Each program keeps one cluster client of `PORT`. For each line of input, it sets `KEYS` keys with that prefix, scans
 * the masters for them, and prints a line: the keys that it has found, or `error` and the reason.
 */
const PROGRAMS: Readonly<Record<string, readonly string[]>> = {
  Lettuce: [...JAVA, 'View', 'lettuce'],
  Jedis: [...JAVA, 'View', 'jedis'],
  'go-redis': ['go/target/view'],
  ioredis: [process.execPath, 'node/view.ts', 'ioredis'],
  'node-redis': [process.execPath, 'node/view.ts', 'node-redis'],
  'redis-rs': ['rust/target/debug/view'],
  'valkey-glide': ['python/.venv/bin/python', 'python/view.py'],
};

function start([command, ...args]: readonly string[], port: number): (prefix: string) => Promise<string> {
  const env = { ...process.env, PORT: `${port}`, KEYS: `${KEYS}` };
  const child = spawn(command!, args, { cwd: HERE, env, stdio: ['pipe', 'pipe', 'ignore'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return async prefix => {
    child.stdin.write(`${prefix}\n`);
    return (await lines.next()).value ?? 'error: the program has exited';
  };
}

async function mastersSeenBy(port: number): Promise<readonly number[]> {
  const nodes = String(await run(port, 'CLUSTER NODES'));
  return Array.from(nodes.matchAll(/:(\d+)@\d+ \S*master .* connected \d/g), ([, each]) => Number(each));
}

it('cluster clients write to each master and scan each key once, through a resharding, a leave and a failover', {
  timeout: 900_000,
}, async () => {
  const cluster = await startCluster(5, [
    PRESET,
    ON_DISK,
    flagsOf({ shards: 3, 'cluster-view': 'redis', 'replica-ports': '0,0' }),
  ]);
  const { port } = cluster;
  await untilShards(port, 3);
  const clients = Object.entries(PROGRAMS).map(([name, command]) => ({ name, round: start(command, port) }));
  let rounds = 0;

  /** A client learns a new map from redirections, so its first rounds may not be exact. */
  async function check(phase: string, masterCount: number, mayFail = false): Promise<void> {
    await until('the leaders have spread', async () => (await mastersSeenBy(port)).length === masterCount, LIMIT_MS);
    for (const { name, round } of clients) {
      const [first, errors] = [rounds, new Set<string>()];
      const isExact = async (): Promise<boolean> => {
        const [prefix, masters] = [`r${rounds++}:`, await mastersSeenBy(port)];
        for (const master of masters) await run(master, 'CONFIG RESETSTAT');
        const line = await round(prefix);
        if (line.startsWith('error')) errors.add(line);
        const found = line.split(' ');
        for (const master of masters) {
          const [own, stats] = (await run(master, `KEYS ${prefix}*`, 'INFO commandstats')) as [string[], string];
          if (!new RegExp(`cmdstat_set:calls=${own.length},.*rejected_calls=0`).test(stats)) return false;
        }
        return found.length === KEYS && new Set(found).size === KEYS;
      };
      await until(`${name} is exact ${phase}`, isExact, LIMIT_MS / 2)
        .catch(error => expect.soft(error).toBeUndefined())
        .finally(() => console.log(`${name} ${phase}: round ${rounds - first}`, ...errors));
      if (!mayFail) expect.soft([...errors], `${name} ${phase}`).toEqual([]);
    }
  }

  await check('at the start', 3);
  expect(await cluster.cli('reshard', '--db', '0', '--shards', '5')).toMatchObject({ status: 0 });
  await check('after a resharding', 5);
  expect(await cluster.nodes[4]!.cli('leave')).toMatchObject({ status: 0 });
  await check('after a leave', 4);
  await cluster.nodes[3]!.end('SIGKILL');
  await check('after a failover', 3, true);
});
