import { cpSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, inject, it } from 'vitest';
import { MAX_FIELDS } from '../../src/records/crdt/limits.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { CommandGenerator } from './commands/command-generator.ts';
import { commandOf, dataCommands, SERVER_COMMANDS } from './commands/command-table.ts';
import { KeyPool } from './commands/key-pool.ts';
import { STRONG } from './outcome.ts';
import { ReplySplitter } from './resp.ts';
import { Rng, times } from './rng.ts';
import { constantsIn, THRESHOLDS } from './sizes.ts';
import { shrinkCaches } from './small-caches.ts';

describe('The black-box test', () => {
  it('makes calls with the right number of arguments for every command that it generates', () => {
    const rng = new Rng(1);
    const generator = new CommandGenerator(rng, new KeyPool('k:', rng, { elements: 100, valueBytes: 100 }));
    const calls = [...dataCommands(STRONG), ...SERVER_COMMANDS].flatMap(command =>
      times(5, () => generator.call(command, generator.keyFor(command))),
    );
    expect(calls.length).toBeGreaterThan(1_000);
    expect(calls.filter(args => !commandOf(args).acceptsArgumentCount(args.length))).toEqual([]);
  });

  it('finds the thresholds in the sources', () => {
    const source = 'const A = 4_096;\nconst B = 16 * 1024;\nconst C = 8 << 20;\nconst D_MS = 500;';
    expect(constantsIn(source)).toEqual([4096, 16_384, 8_388_608]);
    expect(THRESHOLDS).toContain(MAX_FIELDS);
  });

  it('finds the bounds of the caches in the bundle', () => {
    const folder = temporaryDirectory();
    cpSync(dirname(inject('program')), folder, { recursive: true });
    shrinkCaches(folder);
    expect(readFileSync(join(folder, 'node.js'), 'utf8')).toContain('MAX_CACHED_STEMS = 128;');
  });

  it('splits replies wherever the chunks end', () => {
    const replies = [
      '+OK\r\n',
      '$4\r\n\r\n\r\n\r\n',
      '*2\r\n*0\r\n$-1\r\n',
      '%1\r\n$0\r\n\r\n~1\r\n,1.5\r\n',
      '*-1\r\n',
    ];
    const splitter = new ReplySplitter();
    expect(splitter.push(replies.join(''))).toEqual(replies);
    expect([...replies.join('')].flatMap(byte => splitter.push(byte))).toEqual(replies);
  });
});
