import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { freePortRange } from '../support/free-ports.ts';
import { SLOW } from '../support/long.ts';
import { CoterieProcess } from './coterie-process.ts';
import { temporaryDir } from './server-process.ts';

describe('The compile cache', () => {
  let home: string;

  beforeEach(() => {
    home = temporaryDir();
  });

  /** Runs a command that exits at once. @returns its status and the files that it leaves below `home`. */
  async function run(env: Readonly<Record<string, string>>, cache: string): Promise<[number | null, number]> {
    const { status } = await new CoterieProcess(['--version'], { NODE_COMPILE_CACHE: '', ...env }).ended;
    const files = readdirSync(home, { recursive: true }).map(String);
    return [status, files.filter(file => file.startsWith(join(cache, 'coterie', 'v'))).length];
  }

  it('is kept in ~/.cache/coterie, so that the next command need not compile it', async () => {
    const [status, files] = await run({ HOME: home, XDG_CACHE_HOME: '' }, '.cache');
    expect(status).toBe(0);
    expect(files).toBeGreaterThan(2);
  });

  it('is kept below XDG_CACHE_HOME where that is set', SLOW, async () => {
    const [status, files] = await run({ HOME: '/dev/null', XDG_CACHE_HOME: join(home, 'c') }, 'c');
    expect(status).toBe(0);
    expect(files).toBeGreaterThan(2);
  });

  it('is kept as soon as a node of a local cluster listens, for the nodes that start later', SLOW, async () => {
    const flags = ['cluster', '--nodes', '1', '--port', String(await freePortRange(1))];
    const cluster = new CoterieProcess(flags, { HOME: home, XDG_CACHE_HOME: '', NODE_COMPILE_CACHE: '' });
    await cluster.printed(/^coterie \| ready/m);
    const files = readdirSync(home, { recursive: true }).length;
    cluster.child.kill('SIGTERM');
    await cluster.ended;
    expect(files).toBeGreaterThan(2);
  });

  it('is kept nowhere when there is no home, or one that cannot be written to', SLOW, async () => {
    expect(await run({ HOME: '', XDG_CACHE_HOME: '' }, '')).toEqual([0, 0]);
    expect(await run({ HOME: '/dev/null', XDG_CACHE_HOME: '' }, '')).toEqual([0, 0]);
  });
});
