import { describe, expect, it } from 'vitest';
import { type CoterieProcess, startCoterie } from '../cli/coterie-process.ts';
import { run, temporaryDir } from '../cli/server-process.ts';
import { times } from '../commands/modules/module-replica.ts';
import { freePortRange } from '../support/free-ports.ts';
import { extractRelease } from './old-program.ts';

const OLD_PROGRAM = extractRelease('0.6.0');

const SMALL_HEAP = '--max-old-space-size=256';

/** Lowers the slab's ceiling in 0.6.0 from 32 GiB to 32 MiB. */
const SMALL_SLAB = `--import=data:text/javascript,${encodeURIComponent(`
  process.getBuiltinModule('module').registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      if (!url.endsWith('/slab.ts')) return loaded;
      return { ...loaded, source: String(loaded.source).replace('MAX_PAGES = 1 << 15', 'MAX_PAGES = 32') };
    },
  });`)}`;

async function start(dir: string, port: number, NODE_OPTIONS: string, program?: string): Promise<CoterieProcess> {
  const flags = `--bind 127.0.0.1 --port ${port} --maxmemory 100mb --appendonly yes`.split(' ');
  const server = startCoterie(['server', '--dir', dir, ...flags], { NODE_OPTIONS }, { program });
  await server.printed(/Ready to accept connections/);
  return server;
}

describe('a data directory starts with all its data', () => {
  it('after 0.6.0 has run out of heap on an entry', async () => {
    const [dir, port] = [temporaryDir(), await freePortRange(1)];
    const points = (added: number): string => JSON.stringify(times(900_000, i => ({ n: (i % 100) + added })));
    const former = await start(dir, port, SMALL_HEAP, OLD_PROGRAM);
    await run(port, 'SET other kept', `JSON.SET points $ ${points(0)}`);
    await expect(run(port, 'JSON.NUMINCRBY points $[*].n 1')).rejects.toThrow();
    await former.ended;
    expect(former.stderr).toContain('heap out of memory');

    await start(dir, port, SMALL_HEAP);
    const [other, text] = await run(port, 'GET other', 'JSON.GET points');
    expect([other, text === points(1)]).toEqual(['kept', true]);
  });

  it("after 0.6.0 has halted at the slab's ceiling", async () => {
    const [dir, port] = [temporaryDir(), await freePortRange(1)];
    const valueAt = (index: number): string => String(index).padEnd(8_000, 'x');
    const write = (from: number) => run(port, `MSET ${times(100, i => `${from + i} ${valueAt(from + i)}`).join(' ')}`);
    const former = await start(dir, port, SMALL_SLAB, OLD_PROGRAM);
    let acknowledged = 0;
    while ((await write(acknowledged).catch(() => []))[0] === 'OK') acknowledged += 100;
    await former.end('SIGKILL');
    expect(former.output).toContain('all pages');

    await start(dir, port, '');
    // The entry that halted it was committed, and is now applied whole.
    const values = await run(port, ...times(acknowledged + 100, i => `GET ${i}`));
    expect(values.findIndex((value, i) => value !== valueAt(i))).toBe(-1);
  });
});
