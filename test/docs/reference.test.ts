import { readdirSync } from 'node:fs';
import { describe, expect, it, vi } from 'vitest';
import { METRICS } from '../../src/node/metrics/exposition.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { WatchedNodes } from '../node/console/watched-nodes.ts';
import { alone, restart, run } from '../node/nodes-with-disks.ts';
import { Nodes } from '../node/test-nodes.ts';
import { pathOf, readFile } from '../support/read-file.ts';

/** The backticked terms in the first columns of a page's tables. */
function termsOf(page: string): readonly string[] {
  const cells = readFile(page).match(/^\| `.*? \|/gm)!;
  return cells.flatMap(cell => [...cell.matchAll(/`(.*?)`/g)].map(([, term]) => term!));
}

it('docs/operating/monitoring.md has each metric with its type, labels and help, and no other', () => {
  const rows = METRICS.map(
    ({ name, type, labels = [], help }) => `| \`coterie_${name}\` | ${type} | ${labels.join(', ')} | ${help} |`,
  );
  expect(readFile('docs/operating/monitoring.md').match(/^\| `coterie_.*/gm)).toEqual(rows);
});

describe('docs/operating/info.md', () => {
  /** The INFO lines of a node with a disk, a key and an error, and of nodes that load, wait for bootstrap, or have regions. */
  function infoLines(): readonly string[] {
    const nodes = alone();
    const node = nodes.nodes.get('n1')!;
    for (const command of ['SET k v', 'NONSENSE']) run(nodes, node, command);
    Object.assign(node.server, { archive: () => ({ lagMs: 0, firstMs: 1, bytes: 0, isWritingBase: true }) });
    vi.spyOn(node.storage!.disk, 'roomBytes', 'get').mockReturnValue(1);
    const waiting = new Nodes();
    const regions = new WatchedNodes([EVENTUAL], 2, name => ({ region: name }));
    const restarting = alone();
    const loading = restart(restarting, 'n1');
    vi.spyOn(loading.storage!, 'retryUntilDurable').mockImplementation(() => {});
    restarting.advance(100);
    vi.spyOn(loading.storage!.disk, 'loadProgress', 'get').mockReturnValue({ readBytes: 1, totalBytes: 2 });
    return [
      run(nodes, node, 'INFO everything'),
      run(restarting, loading, 'INFO persistence'),
      run(waiting, waiting.add('n1'), 'INFO everything'),
      run(regions, regions.node('n1'), 'INFO coterie'),
    ].flatMap(reply => reply.split('\r\n').slice(1));
  }

  it('has each field of INFO, and no other', () => {
    const fields = infoLines().flatMap(line => /^([^#:]+):/.exec(line)?.[1] ?? []);
    // `db<db>` stands for `db0`, `db1` and so on.
    const patterns = termsOf('docs/operating/info.md').map(
      term => new RegExp(`^${term.replace('<db>', '\\d+').replace(/<\w+>/, '.+')}$`),
    );
    expect(fields.filter(field => !patterns.some(pattern => pattern.test(field)))).toEqual([]);
    expect(patterns.filter(pattern => !fields.some(field => pattern.test(field)))).toEqual([]);
  });

  it('has the sections in their order', () => {
    const titles = new Set(infoLines().flatMap(line => /^# (\w+)/.exec(line)?.[1] ?? []));
    expect(readFile('docs/operating/info.md').match(/(?<=^\| \*\*)\w+/gm)).toEqual([...titles]);
  });
});

describe('docs/using/errors.md', () => {
  /** The folders whose code replies to clients. */
  const FOLDERS = [
    'commands',
    'dynamo',
    'engine',
    'engine-host',
    'io/client-port',
    'mirror',
    'node',
    'records',
    'strong',
    'protocol/resp',
    'storage',
    'types',
  ];

  /** Words that begin strings other than errors, such as a command's syntax. */
  const OTHER_WORDS = new Set([
    'BCAST',
    'BOOTSTRAP',
    'BYRADIUS',
    'COPY',
    'EOF',
    'FORCE',
    'FORGET',
    'FROMMEMBER',
    'INFO',
    'METRICS',
    'PLACEMENT',
    'RENAME',
    'RESP',
    'RESTORE',
    'STORE',
    'UPDATE',
  ]);

  it('lists every error code in the source', () => {
    const sources = FOLDERS.flatMap(folder =>
      readdirSync(pathOf(`src/${folder}`), { recursive: true, encoding: 'utf8' })
        .filter(file => file.endsWith('.ts'))
        .map(file => readFile(`src/${folder}/${file}`).replaceAll(/\/\*[\s\S]*?\*\/|^\s*\/\/.*/gm, '')),
    );
    // A string that starts with an upper-case word followed by a sentence, not by another such word as in `CLIENT
    // KILL`.
    const words = new Set(
      sources.flatMap(source => source.match(/(?<=['"`]-?)[A-Z]{3,}(?= (?:[A-Z]?[a-z]|\$\{))/g) ?? []),
    );
    expect(words).toContain('INDETERMINATE');
    const listed = termsOf('docs/using/errors.md');
    expect([...words].filter(word => !listed.includes(word) && !OTHER_WORDS.has(word))).toEqual([]);
  });
});
