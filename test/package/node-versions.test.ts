import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { run, temporaryDir } from '../cli/server-process.ts';
import { freePortRange } from '../support/free-ports.ts';
import { pathOf } from '../support/read-file.ts';
import { Subprocess } from '../support/subprocess.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { expectInstalled, runIn } from './installation.ts';

/** The oldest and the newest supported Node.js. Both are exact, so that a commit passes or fails for good. */
const VERSIONS = [`${manifest.engines.node.replace('>=', '')}.0`, '26.15.1'];

/** The oldest Node.js that can run the version check, and the long-term release before the supported one. */
const UNSUPPORTED = ['12.22.12', '24.21.0'];

/** Outside the checkout, as a user's is. */
const folder = temporaryDirectory();
const installed = join(folder, 'node_modules/coterie');
const binaryOf = (version: string): string => join(folder, `node_modules/node-${version}/bin/node`);

beforeAll(() => {
  // This packs what `npm ci` or `npm run build` has built.
  runIn(pathOf(''), 'npm', 'pack', '--silent', '--ignore-scripts', '--pack-destination', folder);
  // The packages from which the package `node` takes its binary.
  const binaries = [...VERSIONS, ...UNSUPPORTED].map(
    version => `node-${version}@npm:node-linux-${process.arch}@${version}`,
  );
  const options = ['--prefix', folder, '--loglevel', 'error', '--no-audit', '--no-bin-links'];
  runIn(folder, 'npm', 'install', ...options, `./coterie-${manifest.version}.tgz`, ...binaries);
});

afterAll(() => rmSync(folder, { recursive: true }));

describe.each(VERSIONS)('The installed package on Node.js %s', version => {
  const node = binaryOf(version);

  async function startServer(dir: string, port: number): Promise<Subprocess> {
    const args = ['--bind', '127.0.0.1', '--dir', dir, '--port', String(port)];
    const server = new Subprocess([node, join(installed, manifest.bin['coterie-server']), ...args]);
    onTestFinished(() => server.kill());
    await server.printed(/Ready to accept connections/);
    return server;
  }

  it('has the commands, the console, the simulator, and startNode as the docs show it', () => {
    expect(runIn(folder, node, '--version')).toBe(`v${version}\n`);
    expectInstalled(folder, node);
  });

  it('runs scripts and searches, keeps its data through a crash, and prints no warning', async () => {
    const [dir, port] = [temporaryDir(), await freePortRange(1)];
    const first = await startServer(dir, port);
    const index = 'FT.CREATE i SCHEMA t TEXT v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2';
    const write = "EVAL return(redis.call('HSET',KEYS[1],'t','running','v','aaa@')) 1 k";
    expect(await run(port, index, write)).toEqual(['OK', 2]);
    await first.kill();

    const second = await startServer(dir, port);
    const search = 'FT.SEARCH i runs=>[KNN\t1\t@v\t$v] NOCONTENT PARAMS 2 v bbb@ DIALECT 2';
    expect(await run(port, search, 'SAVE')).toEqual([[1, 'k'], 'OK']);
    expect(await second.end('SIGTERM')).toBe(0);
    expect(first.stderr + second.stderr).toBe('');
  });
});

it.each(UNSUPPORTED)('The commands refuse Node.js %s with one line', version => {
  for (const program of Object.values(manifest.bin)) {
    const { status, stderr } = spawnSync(binaryOf(version), [join(installed, program), 'start'], { encoding: 'utf8' });
    expect(status).toBe(1);
    expect(stderr).toBe(`coterie: needs Node.js 26.0 or later, and this is ${version}\n`);
  }
});
