import { describe, expect, it } from 'vitest';
import type { Overview } from '../../../src/node/reporting/views.ts';
import { EVENTUAL, QUORUM, SLOPPY } from '../../dynamo/test-network.ts';
import { SLOW } from '../../support/long.ts';
import { IN_MEMORY, ON_DISK, WatchedNodes } from './watched-nodes.ts';

const BATCHED = ON_DISK.map(policy => (policy.db === 1 ? { ...policy, durability: 'batched' as const } : policy));

const reportedFailing = ({ cluster }: Overview): readonly number[] =>
  cluster.keyspaces.filter(({ margin }) => margin.usable < margin.needed).map(({ db }) => db);

const textOf = ({ diagnosis }: Overview): string => JSON.stringify(diagnosis.problems);

/** Lets time pass, and checks that the console names just the databases in which commands fail. */
function expectFailing(nodes: WatchedNodes, dbs: readonly number[], headline: string): Overview {
  nodes.advance(12_000);
  const overview = nodes.look();
  expect({ reported: reportedFailing(overview), failing: nodes.failing() }).toEqual({ reported: dbs, failing: dbs });
  expect(overview.diagnosis.headline).toBe(headline);
  return overview;
}

/** The first command that the page offers with these words, without the executable and its options. */
function offered(overview: Overview, words: string): string {
  const lines = overview.diagnosis.problems.flatMap(({ steps }) => steps.flatMap(step => step.command?.line ?? []));
  return lines.find(line => line.includes(words))!.replace(/^redis-cli -h \S+ -p \d+ /, '');
}

function fillDisk(nodes: WatchedNodes, name: string): void {
  nodes.drives.get(name)!.isFull = true;
  nodes.reply(name, 0, 'SET k v');
}

describe('The console matches what clients experience', () => {
  it.each([
    ['on disk', ON_DISK],
    ['in memory', IN_MEMORY],
  ])('when one of three nodes %s is killed, and when it is back', SLOW, (_, keyspaces) => {
    const nodes = new WatchedNodes(keyspaces);
    expect(nodes.look().diagnosis.advice).toBe('Every database tolerates the loss of any one node.');
    nodes.crash('n3');
    const { diagnosis } = expectFailing(nodes, [], 'Clients are served, but n3 is down');
    expect(diagnosis.advice).toBe('Do not stop a node now: databases 1 and 3 have no replica to spare.');
    expect(diagnosis.problems[0]!.noticedAgoMs).toBeGreaterThan(10_000);
    nodes.start('n3');
    expectFailing(nodes, [], 'The cluster is healthy');
  });

  it(
    'when two are killed: FORGET is refused, BACKUP works, and one that returns is enough with durability sync',
    SLOW,
    () => {
      const nodes = new WatchedNodes();
      nodes.crash('n2', 'n3');
      const overview = expectFailing(nodes, [1, 3], 'Databases 1 and 3 are unavailable');
      expect(textOf(overview)).not.toContain('will wait for all');
      expect(offered(overview, 'FORGET')).toBe("COTERIE NODE FORGET '<node>'");
      expect(nodes.reply('n1', 0, 'COTERIE NODE FORGET n3')).toMatch(/^-/);
      expect(nodes.reply('n1', 0, offered(overview, 'BACKUP'))).toContain('/backups/rescue');
      nodes.start('n2');
      expectFailing(nodes, [], 'Clients are served, but n3 is down');
    },
  );

  it.each(['returns', 'is forgotten'])('when a batched quorum keyspace waits until the second one %s', SLOW, end => {
    const nodes = new WatchedNodes(BATCHED);
    nodes.crash('n2', 'n3');
    expect(textOf(expectFailing(nodes, [1, 3], 'Databases 1 and 3 are unavailable'))).toContain(
      'Database 1 will wait for all of them.',
    );
    nodes.start('n2');
    nodes.advance(30_000);
    const overview = expectFailing(nodes, [1], 'Database 1 is unavailable');
    if (end === 'returns') nodes.start('n3');
    else expect(nodes.reply('n1', 0, offered(overview, 'FORGET'))).toBe('+OK');
    expectFailing(nodes, [], 'The cluster is healthy');
  });

  it('when a disk is full: writes through its node fail, and one more loss stops databases 1 and 3', SLOW, () => {
    const nodes = new WatchedNodes();
    fillDisk(nodes, 'n2');
    const overview = expectFailing(nodes, [], 'Writes through n2 fail');
    expect(textOf(overview)).toContain('their writes to databases 0, 1 and 2 fail with “MISCONF');
    expect(overview.diagnosis.advice).toContain('databases 1 and 3 have no replica to spare');
    expect(nodes.failing('n2')).toEqual([0, 1, 2]);
    expect(nodes.reply('n2', 1, 'GET probe')).toBe('$1\r\nv');
    nodes.crash('n3');
    expectFailing(nodes, [1, 3], 'Databases 1 and 3 are unavailable');
    nodes.drives.get('n2')!.isFull = false;
    expectFailing(nodes, [], 'Clients are served, but n3 is down');
  });

  it('when two voters in memory are killed at once, and its command brings database 3 back', SLOW, () => {
    const nodes = new WatchedNodes(IN_MEMORY);
    nodes.crash('n2', 'n3');
    nodes.start('n2', 'n3');
    const overview = expectFailing(nodes, [3], 'Database 3 is unavailable');
    expect(nodes.reply('n1', 0, offered(overview, 'BOOTSTRAP'))).toBe('+OK');
    expectFailing(nodes, [], 'Clients are served, but the ring can no longer change');
    expect(nodes.reply('n1', 0, 'COTERIE NODE LEAVE n3')).toMatch(/^-/);
  });

  it('when a clock is skewed: only writes to the mirror through that node fail', SLOW, () => {
    const nodes = new WatchedNodes();
    nodes.wallOffsetsMs.set('n2', -3_200);
    const { diagnosis } = expectFailing(nodes, [], 'Writes to database 2 through n2 fail');
    expect(diagnosis.problems[0]!.title).toBe('The clock of n2 is 3.2 s behind');
    expect(nodes.failing('n2')).toEqual([2]);
    nodes.wallOffsetsMs.clear();
    expectFailing(nodes, [], 'The cluster is healthy');
  });

  it('when a keyspace has reached maxmemory: writes fail, reads and deletions do not', () => {
    const nodes = new WatchedNodes([{ ...EVENTUAL, maxMemoryBytes: 100_000 }]);
    let keys = 0;
    while (nodes.reply('n1', 0, `SET k${keys} ${'v'.repeat(800)}`) === '+OK') keys++;
    expect(nodes.look('n2').diagnosis.headline).toBe('Writes to database 0 fail');
    expect(nodes.reply('n2', 0, 'STRLEN k0')).toBe(':800');
    expect(nodes.reply('n2', 0, 'DEL k0')).toBe(':1');
  });

  it('when a fault command isolates a node, and its command undoes that', SLOW, () => {
    const nodes = new WatchedNodes();
    nodes.reply('n1', 0, 'COTERIE NODE DOWN n3');
    const overview = expectFailing(nodes, [], 'Clients are served, but n3 is down');
    expect(nodes.reply('n1', 0, offered(overview, 'NODE UP'))).toBe('+OK');
    expectFailing(nodes, [], 'The cluster is healthy');
  });

  it('when the link between two other nodes is cut', SLOW, () => {
    const nodes = new WatchedNodes();
    nodes.reply('n1', 0, 'COTERIE LINK DOWN n2 n3');
    expectFailing(nodes, [], 'Clients are served, but the link n2–n3 is broken');
  });

  it.each([
    ['a quorum', QUORUM, 'SET key v'],
    ['a sloppy', SLOPPY, 'GET key'],
  ])('when two of six nodes are killed: which share of the keys fails in %s keyspace', (_, policy, command) => {
    const nodes = new WatchedNodes([{ ...policy, db: 0 }], 6);
    nodes.crash('n5', 'n6');
    nodes.advance(12_000);
    const { cluster, diagnosis } = nodes.look();
    const commands = Array.from({ length: 400 }, (_, i) => [0, command.replace('key', `k${i}`)] as const);
    const failed = nodes.replies('n1', commands).filter(reply => reply.startsWith('-')).length;
    expect(failed).toBeGreaterThan(0);
    expect(cluster.keyspaces[0]!.margin.failingShare).toBeCloseTo(failed / commands.length, 1);
    expect(diagnosis.headline).toBe('Database 0 is unavailable for some keys');
  });

  it('while two nodes join and one leaves: nothing is wrong at any moment', SLOW, () => {
    const nodes = new WatchedNodes();
    const seen = new Set<string>();
    const watch = (): void => {
      for (let ms = 0; ms < 5_000; ms += 100) {
        nodes.advance(100);
        const overview = nodes.look();
        expect(reportedFailing(overview)).toEqual([]);
        seen.add(`${overview.cluster.ring!.phase}: ${overview.diagnosis.headline}`);
      }
    };
    nodes.start('n4', 'n5');
    watch();
    expect(nodes.reply('n1', 0, 'COTERIE NODE LEAVE n2')).toBe('+OK');
    watch();
    expect([...seen].filter(line => !line.includes('The cluster is healthy'))).toEqual([]);
    expect(seen).toContain('cutover: The cluster is healthy, and n4 and n5 are joining');
    expect(seen).toContain('transfer: The cluster is healthy, and n2 is leaving');
  });
});
