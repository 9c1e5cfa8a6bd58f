// @module-tag heavy
import { describe, expect, test } from 'vitest';
import { runProgram } from '../../src/cli/program.ts';
import { simulateTimed } from '../../src/cli/simulate/simulate-seeds.ts';
import { DEFAULT_SIMULATION } from '../../src/sim/index.ts';
import { SLOW } from '../support/long.ts';

interface Outcome {
  readonly status: number;
  readonly out: string;
  readonly err: string;
}

function run(...args: string[]): Promise<Outcome> {
  return runReadUntil(() => false, ...args);
}

/** @param isEnough whether the reader closes stdout after this output. */
async function runReadUntil(isEnough: (out: string) => boolean, ...args: string[]): Promise<Outcome> {
  let out = '';
  let err = '';
  const shell = {
    get isOutputClosed() {
      return isEnough(out);
    },
    env: {},
    out: (text: string) => {
      out += text;
    },
    err: (text: string) => {
      err += text;
    },
  };
  const status = await runProgram(['simulate', ...args], shell);
  return { status, out, err };
}

describe('coterie simulate', () => {
  test('reports operations, faults, repairs and the trace, and exits with 0', SLOW, async () => {
    const { status, out, err } = await run('--minutes', '0.1', '--seed', '3');
    expect(status, out + err).toBe(0);
    for (const word of [
      'seed 3: 5 nodes',
      'operations',
      'faults',
      'timestamp retries',
      'read repairs',
      'trace',
      'speed',
    ]) {
      expect(out).toContain(word);
    }
  });

  test('prints a line of JSON for each seed', SLOW, async () => {
    const { status, out } = await run(
      '--minutes',
      '0.06',
      '--faults',
      'none',
      '--keyspace',
      '1',
      '--seeds',
      '2',
      '--jobs',
      '1',
      '--json',
    );
    expect(status).toBe(0);
    const reports = out
      .trimEnd()
      .split('\n')
      .map(line => JSON.parse(line));
    expect(reports.map(({ options }) => options.seed)).toEqual([1, 2]);
    expect(reports[0]).toMatchObject({ violation: null, options: { keyspaces: [1] } });
  });

  test(
    'runs several seeds at once, reports them in order, and each run is the same as when run alone',
    SLOW,
    async () => {
      const flags = ['--minutes', '0.05', '--faults', 'none', '--seeds', '4', '--json'];
      const reports = await Promise.all(
        ['2', '1'].map(async jobs => {
          const { status, out, err } = await run(...flags, '--jobs', jobs);
          expect(status, out + err).toBe(0);
          return out.trimEnd().split('\n');
        }),
      );
      const [atOnce, inTurn] = reports.map(lines => lines.map(line => JSON.parse(line)));
      expect(atOnce!.map(({ options }) => options.seed)).toEqual([1, 2, 3, 4]);
      expect(atOnce!.map(({ trace }) => trace)).toEqual(inTurn!.map(({ trace }) => trace));
    },
  );

  test('stops at the first failing seed, though others are in progress', SLOW, async () => {
    const flags = ['--minutes', '0.05', '--faults', 'loss=0.000000001', '--seeds', '5', '--jobs', '2', '--json'];
    const { status, out, err } = await run(...flags);
    expect(status).toBe(1);
    expect(out.trimEnd().split('\n')).toHaveLength(1);
    expect(err).toBe('coterie: seed 1 violated a guarantee (idle)\n');
  });

  test.each(['1', '2'])('exits when its output is closed, with --jobs %s', SLOW, async jobs => {
    const flags = ['--minutes', '0.05', '--faults', 'none', '--seeds', '100000', '--jobs', jobs, '--json'];
    const { status, out } = await runReadUntil(text => text.includes('\n'), ...flags);
    expect(status).toBe(0);
    expect(out.trimEnd().split('\n')).toHaveLength(1);
  });

  test('simulates regions, and names them in the replay command', SLOW, async () => {
    const { out } = await run(
      '--regions',
      '2,1',
      '--round-trip',
      '120',
      '--minutes',
      '0.05',
      '--faults',
      'loss=0.000000001',
    );
    expect(out).toContain('regions        0 added, 0 removed');
    expect(out).toContain('simulate --nodes 3 --seed 1 --minutes 0.05 --regions 2,1 --round-trip 120 ');
  });

  test.each([
    [
      ['--regions', '3,3', '--nodes', '5'],
      'Cannot simulate regions of 3,3 nodes: expected whole numbers that add up to 5',
    ],
    [['--round-trip', '80'], '--round-trip needs several regions: add --regions 2'],
    [['--faults', 'region-cut'], 'Cannot simulate region-cut in one region: choose several'],
  ])('refuses %j, which do not fit together', async (flags, message) => {
    expect(await run(...flags)).toEqual({ status: 2, out: '', err: `coterie: ${message}\n` });
  });

  test('names the seed with which the simulator itself fails', () => {
    const log = () => {
      throw new Error('disk full');
    };
    const options = { ...DEFAULT_SIMULATION, seed: 17, log };
    expect(() => simulateTimed(options)).toThrow('the simulator failed with seed 17');
  });

  test('with --verbose logs events to stderr, so that the reports stay JSON lines', SLOW, async () => {
    const { out, err } = await run('--minutes', '0.05', '--faults', 'none', '--json', '--verbose');
    expect(JSON.parse(out)).toMatchObject({ violation: null });
    expect(err).toContain('n1 starts');
  });

  test('runs the highest possible seed', SLOW, async () => {
    const last = String(Number.MAX_SAFE_INTEGER);
    const { status, out } = await run('--minutes', '0.05', '--faults', 'none', '--seed', last, '--json');
    expect(status).toBe(0);
    expect(JSON.parse(out).options.seed).toBe(Number.MAX_SAFE_INTEGER);
    const { err } = await run('--seed', last, '--seeds', '2');
    expect(err).toBe('coterie: --seeds: "2" is not allowed; expected a whole number from 1 to 1\n');
  });

  test('exits with 1 when a check fails, and names the check, the seed and the replay command', SLOW, async () => {
    const { status, out, err } = await run('--minutes', '0.05', '--faults', 'loss=0.000000001', '--seed', '9');
    expect(status).toBe(1);
    expect(out).toContain('VIOLATION (idle) with seed 9: loss was requested and never occurred');
    expect(out).toContain('replay: npm run -s coterie -- simulate --nodes 5 --seed 9 --minutes 0.05 ');
    expect(out).toMatch(/code: (commit|version) \S+\nfaults needed to reproduce it: loss=/);
    expect(err).toBe('coterie: seed 9 violated a guarantee (idle)\n');
  });

  test('--shards reshards a strong keyspace, and takes no faults', SLOW, async () => {
    const { status, out } = await run('--shards', '2', '--seed', '30', '--minutes', '0.05');
    expect(out).toMatch(/^seed 30 \(3 nodes, no faults\): linearizable, \d+ operations, [1-9]\d* moves\n$/);
    expect(status).toBe(0);
    expect((await run('--shards', '2', '--faults', 'loss')).err).toContain('cannot be used with');
  });

  test.each([
    ['--nodes', '2'],
    ['--seed', '1.5'],
    ['--jobs', '0'],
    ['--minutes', 'x'],
    ['--clients', ''],
    ['--keyspace', '11'],
    ['--keyspace', '1,x'],
    ['--workload', 'none'],
    ['--faults', 'rain'],
    ['--shards', '1'],
    ['--regions', '6'],
    ['--regions', '3,x'],
    ['--round-trip', '900', '--regions', '2'],
  ])('%s %s is refused in one line', async (...args) => {
    const { status, err } = await run(...args);
    expect(status).toBe(2);
    expect(err).toMatch(new RegExp(`^coterie: ${args[0]}: [^\n]+\n$`));
  });
});
