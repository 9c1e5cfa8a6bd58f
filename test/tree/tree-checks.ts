/** Checks on source text. Each is a pure function, so that a test can show that it detects violations. */

/** Paths below `src/`, such as `raft/log.ts`, and their texts. */
export type Tree = ReadonlyMap<string, string>;

/** The layers of `src` and of some of its folders, from the lowest. A folder imports only from lower layers. */
const LAYERS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  '': [
    ['lib'],
    ['protocol', 'raft'],
    ['cluster'],
    ['storage', 'config'],
    ['types'],
    ['commands'],
    ['scripting', 'search'],
    ['engine-host'],
    ['records'],
    ['engine'],
    ['dynamo', 'mirror', 'strong'],
    ['node'],
    ['io', 'sim'],
    ['tools'],
    ['cli'],
    ['index.ts', 'main.ts'],
    ['server-main.ts'],
  ],
  protocol: [['redis'], ['resp'], ['hyperloglog', 'rdb']],
  cluster: [
    ['clocks', 'peers', 'ring'],
    ['topology'],
    ['failure-detector', 'replica-placement', 'ring-changes'],
    ['bootstrap'],
  ],
  commands: [
    ['syntax'],
    ['permissions'],
    ['ports'],
    ['core'],
    [
      'acl',
      'bitmaps',
      'bloom',
      'cluster',
      'hashes',
      'hyperloglog',
      'json',
      'lists',
      'scripting',
      'sentinel',
      'sets',
      'sorted-sets',
      'streams',
      'strings',
      'transactions',
    ],
    ['connection', 'coterie', 'dispatch', 'geo', 'module-types.ts'],
    ['keys', 'pubsub', 'server'],
    ['search'],
    ['all-commands.ts'],
    ['execution'],
  ],
  strong: [['machine'], ['member'], ['shard'], ['keyspace']],
  node: [
    ['cluster', 'messages'],
    ['persistence', 'pubsub', 'settings'],
    ['connection', 'users'],
    ['feeds', 'options'],
    ['member'],
    ['cluster-view', 'sessions'],
    ['export', 'sentinel'],
    ['admin'],
    ['reporting'],
    ['node.ts'],
    ['console', 'metrics', 'tick-pacer.ts'],
  ],
};

/** Folders that may do I/O: sockets, files, timers, the clock, the environment. */
const SHELLS: readonly string[] = ['io', 'tools', 'cli', 'main.ts', 'server-main.ts'];

/** Entry points: the command line, the package's exports, and worker threads. */
export const ENTRIES: readonly string[] = [
  'main.ts',
  'server-main.ts',
  'index.ts',
  'cli/image-command.ts',
  'cli/simulate/simulate-worker.ts',
  'sim/index.ts',
  'io/disk/file-sync-worker.ts',
  'io/disk/disk-worker.ts',
  'io/archive/archive-worker.ts',
];

/** Globals that give a core access to time, randomness, the process or a later event-loop iteration. */
const WORLD =
  /\b(?:Date\.now|Date(?=\(\))|new Date(?!\()|Math\.random|setTimeout|setInterval|setImmediate|clearTimeout|clearInterval|performance|queueMicrotask|globalThis|fetch|crypto|console|process\.(?:arch|argv|cwd|emit\w*|env|exit\w*|hrtime|kill|memoryUsage|nextTick|off|on|once|pid|platform|resourceUsage|stderr|stdin|stdout|title|uptime|version|versions))\b(?!\s*[:?])/g;
const LATER = /\b(?:async|await|Promise)\b/g;
const ANY = /(?::|\bas|<|,|\||&|=>|\()\s*any\b(?!\s*[:=])|\bany\[\]/g;

const folderOf = (path: string): string => path.split('/')[0]!;
const isCore = (path: string): boolean => !SHELLS.includes(folderOf(path));

/** Strips comments and the contents of strings and regular expressions, preserving line numbers. */
export function withoutText(source: string): string {
  const token = /\/\/[^\n]*|\/\*[\s\S]*?\*\/|'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"|`(?:\\[\s\S]|[^`\\])*`/g;
  return source.replace(token, found => {
    if (found[0] === '/') return found.replace(/[^\n]/g, '');
    // A template's substitutions are code.
    if (found[0] === '`') return [...found.matchAll(/\$\{([^}]*)\}/g)].map(([, code]) => `(${code})`).join('') || "''";
    return "''";
  });
}

interface Import {
  readonly from: string;
  readonly isTypeOnly: boolean;
}

/** Every module that a source names, `export … from` and `import()` included. */
export function importsOf(source: string): Import[] {
  const code = source.replace(/\/\*[\s\S]*?\*\//g, '').replace(/^\s*\/\/.*$/gm, '');
  const statements = code.matchAll(/^(?:import|export)\s(type\s)?(?:[^'";]*?\sfrom\s)?\s*'([^']+)'/gm);
  const calls = code.matchAll(/\bimport\(\s*'([^']+)'\s*\)/g);
  return [
    ...[...statements].map(([, type, from]) => ({ from: from!, isTypeOnly: type !== undefined })),
    ...[...calls].map(([, from]) => ({ from: from!, isTypeOnly: false })),
  ];
}

/** The path that a relative import means, from `src/` on. */
function resolve(path: string, from: string): string {
  const parts = path.split('/').slice(0, -1);
  for (const step of from.split('/')) {
    if (step === '..') parts.pop();
    else if (step !== '.') parts.push(step);
  }
  return parts.join('/');
}

/** -1 if it has none. */
const layerOf = (parent: string, name: string): number => LAYERS[parent]!.findIndex(layer => layer.includes(name));

function mayImport(path: string, target: string): boolean {
  // The simulator loads the WebAssembly modules of the package.
  if (folderOf(path) === 'sim' && target.startsWith('io/package/')) return true;
  // A strong keyspace runs commands, and merges no records.
  if (folderOf(path) === 'strong' && folderOf(target) === 'records') return false;
  const [from, to] = [path.split('/'), target.split('/')];
  const depth = from.findIndex((name, i) => name !== to[i]);
  const parent = from.slice(0, depth).join('/');
  if (!(parent in LAYERS)) return true;
  const below = layerOf(parent, to[depth]!);
  return below >= 0 && below < layerOf(parent, from[depth]!);
}

/** Imports that go up a layer, between folders of one layer, or into folders without a layer. */
export function wrongDirections(tree: Tree): string[] {
  const faults: string[] = [];
  for (const path of tree.keys()) {
    if (layerOf('', folderOf(path)) < 0) faults.push(`${path}: ${folderOf(path)} has no layer`);
    for (const target of dependenciesOf(tree, path)) {
      if (!tree.has(target)) faults.push(`${path} imports ${target}, which is not there`);
      if (!mayImport(path, target)) faults.push(`${path} imports ${target}`);
    }
  }
  return faults;
}

/** The files of the tree that a file imports, for types or for values. */
function dependenciesOf(tree: Tree, path: string): string[] {
  return importsOf(tree.get(path) ?? '').flatMap(({ from }) => (from.startsWith('.') ? resolve(path, from) : []));
}

/** One cycle for each back edge of a depth-first search. Imports of types count too. */
export function importCycles(tree: Tree): string[] {
  const cycles: string[] = [];
  const finished = new Set<string>();
  const visit = (path: string, stack: readonly string[]): void => {
    if (stack.includes(path)) cycles.push([...stack.slice(stack.indexOf(path)), path].join(' → '));
    else if (!finished.has(path)) {
      for (const target of dependenciesOf(tree, path)) visit(target, [...stack, path]);
      finished.add(path);
    }
  };
  for (const path of tree.keys()) visit(path, []);
  return cycles;
}

/** Cores that import a Node.js module, other than for types or for the pure functions of `lib/sha.ts`. */
export function runtimeModules(tree: Tree): string[] {
  const faults: string[] = [];
  for (const [path, source] of tree) {
    if (!isCore(path) || path.endsWith('lib/sha.ts')) continue;
    for (const { from, isTypeOnly } of importsOf(source)) {
      if (from.startsWith('node:') && !isTypeOnly) faults.push(`${path} imports ${from}`);
    }
  }
  return faults;
}

/** Cores that use an impure global, or defer work. */
export function reachingForTheWorld(tree: Tree): string[] {
  return [...tree]
    .filter(([path]) => isCore(path))
    .flatMap(([path, source]) => [
      ...matches(path, source, WORLD).filter(fault => !isMember(fault)),
      ...matches(path, source, LATER),
    ]);
}

const APPLIES_ENTRIES =
  /^(?:commands|types|scripting|protocol|strong|search\/(?:schema|documents|expression|text))\/|^search\/[^/]+$/;
/** Powers of two and of BigInts are exact, and Unicode never changes the category Cc. */
const LEFT_TO_THE_RUNTIME =
  /\bMath\.(?:log\w*|exp\w*|pow|a?(?:sin|cos|tan)\w?|cbrt|hypot)\b|(?<!\b[24]|\dn) \*\* |\\[pP]\{(?!Cc)|\bDate\.parse|\bIntl\b|\.(?:normalize|localeCompare|toLocale\w+)\(/;

/** Files that take part in applying a log entry, and use what may differ between versions of Node.js. */
export function runtimeDependentFiles(tree: Tree): string[] {
  return [...tree]
    .filter(([path, source]) => APPLIES_ENTRIES.test(path) && LEFT_TO_THE_RUNTIME.test(withoutText(source)))
    .map(([path]) => path)
    .sort();
}

export function usesOfAny(tree: Tree): string[] {
  return [...tree].flatMap(([path, source]) => matches(path, source, ANY));
}

/** Durations that are interpolated into a text unrounded, instead of through `milliseconds`. */
export function unroundedDurations(tree: Tree): string[] {
  return [...tree].flatMap(([path, source]) =>
    folderOf(path) === 'sim' || path === 'lib/milliseconds.ts'
      ? []
      : [...source.matchAll(/\$\{[^}]*\} ms\b/g)].map(([text]) => `${path}: ${text}`),
  );
}

/** Files that cannot be reached from an entry point by imports. */
export function deadFiles(tree: Tree, entries: readonly string[]): string[] {
  const reached = new Set<string>();
  const left = [...entries];
  for (let path = left.pop(); path !== undefined; path = left.pop()) {
    if (reached.has(path)) continue;
    reached.add(path);
    left.push(...dependenciesOf(tree, path));
  }
  return [...tree.keys()].filter(path => !reached.has(path));
}

/** Files that a page names in backticks, by full path or suffix, and that do not exist. */
export function missingFiles(page: string, paths: readonly string[]): string[] {
  const named = [...page.matchAll(/`([\w./-]+\.ts)`/g)].map(([, name]) => name!);
  return named.filter(name => !paths.some(path => `/${path}`.endsWith(`/${name}`)));
}

/** `path:line: word before and after`, for every match in the code. */
function matches(path: string, source: string, pattern: RegExp): string[] {
  return withoutText(source)
    .split('\n')
    .flatMap((line, i) =>
      [...line.matchAll(pattern)].map(match => {
        const before = line.slice(Math.max(0, match.index - 1), match.index);
        return `${path}:${i + 1}: ${before}${match[0].trim()}`;
      }),
    );
}

/** A property or method of some object, such as `ports.process`, is not the global of that name. */
function isMember(fault: string): boolean {
  return /: [.#]/.test(fault);
}
