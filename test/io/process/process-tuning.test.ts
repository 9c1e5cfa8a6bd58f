import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { NODE_FLAGS } from '../../../src/io/process/process-tuning.ts';
import { startCoterie } from '../../cli/coterie-process.ts';
import { SLOW } from '../../support/long.ts';

const MODULE = JSON.stringify(new URL('../../../src/io/process/process-tuning.ts', import.meta.url));
const POOL = '--v8-pool-size=0';
const OLD_SPACE = '--initial-old-space-size=96';

interface Start {
  readonly flags?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly limitMib?: number;
  readonly hasParentChannel?: boolean;
}

/** Runs a process that calls `restartTuned`. @returns what it finds afterwards. */
function tuned({ flags = [], args = [], env = {}, limitMib = 4096, hasParentChannel = false }: Start) {
  const program = `
    process.env.COTERIE_MEMORY_LIMIT = '${limitMib}mb';
    if (${hasParentChannel}) process.send = () => true;
    (await import(${MODULE})).restartTuned();
    const { pid, argv, execArgv, env } = process;
    const input = process.getBuiltinModule('node:fs').readFileSync(0, 'utf8');
    const flags = execArgv.slice(0, -3);
    console.log(JSON.stringify({ pid, args: argv.slice(1), flags, threshold: env.MALLOC_MMAP_THRESHOLD_, input }));`;
  const command = [...flags, '--input-type=module', '--eval', program, ...args];
  const { pid, stdout } = spawnSync(process.execPath, command, { env, input: 'port 0', encoding: 'utf8' });
  const { pid: after, ...found } = JSON.parse(stdout);
  expect(after).toBe(pid);
  return found;
}

describe('restartTuned', SLOW, () => {
  it('adds the settings, and keeps the process id, the arguments and standard input', () => {
    expect(tuned({ args: ['server', '', 'a b'] })).toEqual({
      args: ['server', '', 'a b'],
      flags: ['--max-semi-space-size=16', POOL, OLD_SPACE],
      threshold: '1048576',
      input: 'port 0',
    });
  });

  it('gives a small container a smaller young generation', () => {
    expect(tuned({ limitMib: 256 }).flags).toEqual(['--max-semi-space-size=8', POOL]);
  });

  it('lets glibc retain only small blocks in a container of 512 MiB, with the usual young generation', () => {
    expect(tuned({ limitMib: 512 })).toMatchObject({ flags: ['--max-semi-space-size=16', POOL], threshold: '131072' });
  });

  it("keeps the user's own settings", () => {
    expect(tuned({ flags: ['--max_semi_space_size=2'] }).flags).toEqual([POOL, OLD_SPACE, '--max_semi_space_size=2']);
    const env = { NODE_OPTIONS: '--max-semi-space-size=2', MALLOC_MMAP_THRESHOLD_: '65536' };
    expect(tuned({ env })).toMatchObject({ flags: [POOL, OLD_SPACE], threshold: '65536' });
  });

  it('leaves a process alone that needs an inherited file descriptor', () => {
    expect(tuned({ args: ['/dev/fd/3'] }).flags).toEqual([]);
    expect(tuned({ env: { COTERIE_CONFIG: '/proc/self/fd/3' } }).flags).toEqual([]);
    expect(tuned({ hasParentChannel: true }).flags).toEqual([]);
  });
});

it('Neither the tuning at startup nor a collection makes V8 reject cached code', SLOW, () => {
  const collector = JSON.stringify(new URL('../../../src/io/process/collect-garbage.ts', import.meta.url));
  const tagAfter = (program: string): string => {
    const print = "console.log(process.getBuiltinModule('node:v8').cachedDataVersionTag())";
    return String(execFileSync(process.execPath, ['--input-type=module', '--eval', `${program}; ${print}`]));
  };
  const tuning = `(await import(${MODULE})).restartTuned(); (await import(${collector})).collectYoungGarbage()`;
  expect(tagAfter(tuning)).toBe(tagAfter(''));
});

it('coterie start runs with the flags of Node.js that it needs', SLOW, async () => {
  const node = startCoterie(['start', '--port', '0', '--bus-port', '0']);
  await node.printed(/listening/);
  const command = readFileSync(`/proc/${node.child.pid}/cmdline`, 'utf8').split('\0');
  expect(command).toEqual(expect.arrayContaining([...NODE_FLAGS]));
});

it.for(['256mb', '4gb'])('V8 knows the flags that are set after startup, with %s', SLOW, limit => {
  const program = `process.env.COTERIE_MEMORY_LIMIT = '${limit}';
    const { optimizeEarly, tuneV8 } = await import(${MODULE});
    tuneV8();
    optimizeEarly();`;
  const script = `"$0" --input-type=module --no-warnings --eval "$1" 2>&1`;
  expect(execFileSync('sh', ['-c', script, process.execPath, program], { encoding: 'utf8' })).toBe('');
});
