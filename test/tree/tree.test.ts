import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import { SLOW } from '../support/long.ts';
import {
  deadFiles,
  ENTRIES,
  importCycles,
  importsOf,
  missingFiles,
  reachingForTheWorld,
  runtimeDependentFiles,
  runtimeModules,
  type Tree,
  unroundedDurations,
  usesOfAny,
  withoutText,
  wrongDirections,
} from './tree-checks.ts';

const SRC = new URL('../../src/', import.meta.url);

const TREE: Tree = new Map(
  readdirSync(SRC, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile() && /\.(?:ts|json)$/.test(entry.name))
    .map(({ parentPath, name }) => `${parentPath}/${name}`.replaceAll('//', '/'))
    .map(path => [path.slice(SRC.pathname.length), readFileSync(path, 'utf8')]),
);

/** A tree of one or more files, to show that a check detects a violation. */
const tree = (files: Record<string, string>): Tree => new Map(Object.entries(files));

describe('The tree', () => {
  it('is read: more than a hundred files, each folder of the design', () => {
    expect(TREE.size).toBeGreaterThan(100);
    const folders = new Set([...TREE.keys()].map(path => path.split('/')[0]));
    for (const folder of ['lib', 'cluster', 'storage', 'strong', 'node', 'io']) expect(folders).toContain(folder);
  });

  it('imports from lower layers only, and never between folders of one layer', () => {
    expect(wrongDirections(TREE)).toEqual([]);
  });

  it('has no import cycles', () => {
    expect(importCycles(TREE)).toEqual([]);
  });

  it('imports modules of the runtime in io, tools, cli and main.ts only', () => {
    expect(runtimeModules(TREE)).toEqual([]);
  });

  it('takes time and randomness as parameters, and has no promises, in its cores', SLOW, () => {
    expect(reachingForTheWorld(TREE)).toEqual([]);
  });

  it('decides no write by what differs between versions of Node.js', () => {
    // The first formats sizes for INFO. The second has aggregations, and the filters of old entries.
    expect(runtimeDependentFiles(TREE)).toEqual(['commands/server/info-sections.ts', 'search/expression/semantics.ts']);
  });

  it('has no any', () => {
    expect(usesOfAny(TREE)).toEqual([]);
  });

  it('has the files that the documentation names', () => {
    const root = new URL('../../', import.meta.url);
    const paths = ['src', 'test', 'bench', 'scripts'].flatMap(folder =>
      readdirSync(new URL(folder, root), { recursive: true, encoding: 'utf8' }).map(path => `${folder}/${path}`),
    );
    const inDocs = readdirSync(new URL('docs', root), { recursive: true, encoding: 'utf8' });
    const pages = ['README.md', 'CONTRIBUTING.md', ...inDocs.map(path => `docs/${path}`)].filter(path =>
      path.endsWith('.md'),
    );
    expect(pages.length).toBeGreaterThan(20);
    for (const page of pages) expect(missingFiles(readFileSync(new URL(page, root), 'utf8'), paths), page).toEqual([]);
  });

  it('has each path of ARCHITECTURE.md exactly as it is written', () => {
    const page = readFileSync(new URL('../docs/ARCHITECTURE.md', SRC), 'utf8');
    const paths = [...page.matchAll(/`([^` ]+(?:\.ts|\/))`/g)].map(([, path]) => path!);
    expect(paths.filter(path => !existsSync(new URL(path, SRC)))).toEqual(['src/']);
  });

  it('awaits each property test, which would otherwise pass before it has run', () => {
    const tests = new URL('../', import.meta.url);
    const files = globSync('**/*.ts', { cwd: tests, exclude: ['programs/applications'] });
    const isUnawaited = (path: string) =>
      /(?<!(?:await|return|=>)\s+)fc\.assert\(/.test(readFileSync(new URL(path, tests), 'utf8'));
    expect(files.length).toBeGreaterThan(100);
    expect(files.filter(isUnawaited)).toEqual([]);
  });

  it('rounds durations in messages to whole milliseconds', () => {
    expect(unroundedDurations(TREE)).toEqual([]);
  });

  it('has no file that nothing imports', () => {
    expect(deadFiles(TREE, ENTRIES)).toEqual([]);
  });

  it('has no script of the console that nothing imports', () => {
    const folder = new URL('../../console/', import.meta.url);
    const scripts = readdirSync(folder).filter(name => name.endsWith('.js'));
    const page: Tree = new Map(scripts.map(name => [name, readFileSync(new URL(name, folder), 'utf8')]));
    expect(deadFiles(page, ['main.js'])).toEqual([]);
  });
});

describe('The checks detect', () => {
  it.for(['10 ** n', 'Math.log2(n)', '/\\p{L}/u', 'Date.parse(a)', 'a.localeCompare(b)'])('%s in a command', code => {
    expect(runtimeDependentFiles(tree({ 'commands/a.ts': code, 'commands/b.ts': '2 ** n' }))).toEqual([
      'commands/a.ts',
    ]);
  });

  it('an upward import, one within a layer, and one of a missing file', () => {
    const files = {
      'raft/a.ts': "import { b } from '../storage/b.ts';\n",
      'storage/b.ts': "import type { A } from '../raft/a.ts';\nimport {\n  x,\n  y,\n} from './missing.ts';\n",
      'cluster/ring/c.ts': "export { c } from '../failure-detector/c.ts';\n",
      'cluster/failure-detector/c.ts': "import '../ring/c.ts';\n",
      'node/node.ts': "const later = import('../io/e.ts');\n",
      'io/e.ts': "import '../sim/f.ts';\n",
      'sim/f.ts': "import '../node/node.ts';\n",
      'odd/g.ts': '',
    };
    expect(wrongDirections(tree(files))).toEqual([
      'raft/a.ts imports storage/b.ts',
      'storage/b.ts imports storage/missing.ts, which is not there',
      'cluster/ring/c.ts imports cluster/failure-detector/c.ts',
      'node/node.ts imports io/e.ts',
      'io/e.ts imports sim/f.ts',
      'odd/g.ts: odd has no layer',
    ]);
  });

  it.for([
    ['mirror/a.ts', 'strong/keyspace/b.ts'],
    ['records/a.ts', 'dynamo/b.ts'],
    ['strong/shard/a.ts', 'records/b.ts'],
    ['strong/machine/a.ts', 'strong/member/b.ts'],
    ['node/member/a.ts', 'node/sessions/b.ts'],
    ['commands/core/a.ts', 'commands/strings/b.ts'],
  ] as const)('that %s imports %s', ([path, target]) => {
    const files = { [path]: `import './${posix.relative(posix.dirname(path), target)}';\n`, [target]: '' };
    expect(wrongDirections(tree(files))).toEqual([`${path} imports ${target}`]);
  });

  it('an import cycle, also of types, but not a diamond', () => {
    const diamond = { 'a.ts': "import './b.ts';\nimport './c.ts';\n", 'b.ts': "import './c.ts';\n", 'c.ts': '' };
    expect(importCycles(tree(diamond))).toEqual([]);
    const cycle = { ...diamond, 'c.ts': "import type { A } from './a.ts';\n" };
    expect(importCycles(tree(cycle))).toEqual(['a.ts → b.ts → c.ts → a.ts']);
  });

  it('a runtime module in a core, but not its types, and not in the shell', () => {
    const files = {
      'raft/a.ts': "import type { Socket } from 'node:net';\nimport { createHash } from 'node:crypto';\n",
      'io/b.ts': "import net from 'node:net';\n",
      'config/c.ts': "import { readFileSync } from 'node:fs';\n",
    };
    expect(runtimeModules(tree(files))).toEqual(['raft/a.ts imports node:crypto', 'config/c.ts imports node:fs']);
  });

  it.each([
    'const now = Date.now();',
    'const at = new Date();',
    'Math.random();',
    'setTimeout(f, 1);',
    'setInterval(f, 1);',
    'setImmediate(f);',
    'performance.now();',
    'process.env;',
    'queueMicrotask(f);',
    'const text = `${' + 'Date.now()}`;',
    'async function f() {}',
    'await x;',
    'let p: Promise<void>;',
    'return Promise.all([]);',
  ])('%s in a core', line => {
    expect(reachingForTheWorld(tree({ 'storage/a.ts': `\n${line}\n` }))[0]).toMatch(/^storage\/a\.ts:2: /);
    expect(reachingForTheWorld(tree({ 'io/a.ts': line }))).toEqual([]);
  });

  it('no fault in words, or in a property that only has the name', () => {
    const source = [
      '// Date.now() would be wrong; async too',
      '/* setTimeout\n * await */',
      'const text = \'process.env\' + "Promise";',
      'readonly process: ProcessFacts;',
      'ports.process.id;',
      'process.isUp;',
      'this.#process.memory();',
      'const Update = Dated;',
      'const day: Date = new Date(Date.UTC(year));',
    ].join('\n');
    expect(reachingForTheWorld(tree({ 'node/a.ts': source }))).toEqual([]);
    expect(withoutText(source).split('\n')).toHaveLength(source.split('\n').length);
  });

  it.each(['let x: any;', 'f(x as any)', 'const m = new Map<string, any>();', 'type T = any[];', 'type U = A | any;'])(
    '%s',
    line => {
      expect(usesOfAny(tree({ 'lib/a.ts': line }))).toHaveLength(1);
    },
  );

  it('no any in a word, a comment or a name', () => {
    const source = "/** any: of any kind */\nconst any = 'as any';\nanyOf(many);\n";
    expect(usesOfAny(tree({ 'lib/a.ts': source }))).toEqual([]);
  });

  it('an unrounded duration in a text', () => {
    const late = '$' + '{patienceMs} ms';
    const source = '$' + '{milliseconds(patienceMs)}';
    expect(unroundedDurations(tree({ 'node/a.ts': `f(\`in ${late}\`, \`in ${source}\`);` }))).toEqual([
      `node/a.ts: ${late}`,
    ]);
  });

  it('a file that nothing imports, however files import each other', () => {
    const files = {
      'main.ts': "import './cli/a.ts';",
      'cli/a.ts': "export * from '../lib/b.ts';\nimport type { C } from '../lib/c.ts';",
      'lib/b.ts': '',
      'lib/c.ts': '',
      'lib/d.ts': "import './e.ts';",
      'lib/e.ts': "import './d.ts';",
    };
    expect(deadFiles(tree(files), ['main.ts'])).toEqual(['lib/d.ts', 'lib/e.ts']);
  });

  it('a file that a page names and that is not there', () => {
    const page = '`storage/a.ts`, `leaderless/b.ts`, `c.ts` and `storage/c.ts`';
    expect(missingFiles(page, ['src/storage/a.ts', 'src/keyspaces/leaderless/b.ts', 'src/lib/c.ts'])).toEqual([
      'storage/c.ts',
    ]);
  });

  it('imports of every form', () => {
    const source = [
      "import a from './a.ts';",
      "import type { B } from './b.ts';",
      "import './c.ts';",
      "export * from './d.ts';",
      "export type { E } from './e.ts';",
      'import {',
      '  f,',
      "} from './f.ts';",
      "// import './g.ts';",
      "const h = await import('./h.ts');",
      "export const i = 'from j';",
    ].join('\n');
    const seen = importsOf(source).map(({ from, isTypeOnly }) => (isTypeOnly ? `type ${from}` : from));
    expect(seen).toEqual(['./a.ts', 'type ./b.ts', './c.ts', './d.ts', 'type ./e.ts', './f.ts', './h.ts']);
  });
});
