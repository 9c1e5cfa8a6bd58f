import { describe, expect, it } from 'vitest';
import { diagnose } from '../../../../src/node/console/diagnosis/diagnose.ts';
import type { Health } from '../../../../src/node/messages/report-messages.ts';
import type { ClusterView, KeyspaceView, Level, NodeView } from '../../../../src/node/reporting/views.ts';
import { WatchedNodes } from '../watched-nodes.ts';

type Change = (cluster: ClusterView) => ClusterView;

const DAY_MS = 86_400_000;
const HEALTHY = new WatchedNodes().look().cluster;

const node =
  (name: string, changes: Partial<NodeView>): Change =>
  cluster => ({ ...cluster, nodes: cluster.nodes.map(each => (each.name === name ? { ...each, ...changes } : each)) });
const health = (name: string, changes: Partial<Health>): Change =>
  node(name, { health: { ...HEALTHY.nodes[0]!.health!, upForMs: DAY_MS, ...changes } });
const keyspace =
  (db: number, changes: Partial<KeyspaceView>): Change =>
  cluster => ({
    ...cluster,
    keyspaces: cluster.keyspaces.map(each => (each.db === db ? { ...each, ...changes } : each)),
  });
const copies = (db: number, usable: number, failingShare = 0, isReadable = failingShare === 0): Change =>
  keyspace(db, { margin: { copies: 3, usable, needed: 2, failingShare, isReadable } });
const set =
  (changes: Partial<ClusterView>): Change =>
  cluster => ({ ...cluster, ...changes });

const down = (name: string): Change => node(name, { contact: 'down' });
const full = (usedBytes: number) => ({ usedBytes, totalBytes: 100 });
const expiresIn = (leftMs: number) => ({ certificate: { setting: 'tls-cert-file', leftMs } });
const failures = (perSecond: number) => ({
  load: { commandsPerSecond: 1_000, failures: [{ code: 'STALE', perSecond }] },
});
const REFUSAL = { refusal: { error: 'MISCONF Errors writing to the data directory: no space' } };
const withoutMirror = set({ keyspaces: HEALTHY.keyspaces.filter(({ policy }) => policy !== 'mirror') });
const changing = set({ ring: { epoch: 2, phase: 'transfer', moves: [] } });

function diagnosisOf(changes: readonly Change[]) {
  const cluster = changes.reduce((changed, change) => change(changed), HEALTHY);
  return diagnose(cluster, ({ name }) => `ask ${name}`);
}

describe('The diagnosis', () => {
  const served = 'Clients are served, but';

  // biome-ignore format: a table
  it.each<[Level, string, readonly Change[]]>([
    ['ok', 'The cluster is healthy', []],
    ['ok', 'The cluster is healthy', [health('n1', { disk: full(89), memory: full(89), ...expiresIn(15 * DAY_MS) })]],
    ['ok', 'The cluster is healthy', [node('n2', { contact: 'awaited', health: undefined })]],
    ['ok', 'The cluster is healthy, and n3 is rebuilding', [node('n3', { isRebuilding: true }), copies(1, 2)]],
    ['ok', 'The cluster is healthy, and n2 and n3 are leaving', [node('n2', { ring: 'leaving' }), node('n3', { ring: 'departing' })]],
    ['warn', `${served} n3 is down`, [down('n3'), copies(1, 2)]],
    ['warn', `${served} n3 does not respond to n1`, [node('n3', { contact: 'silent' })]],
    ['warn', `${served} the link n1–n3 is broken`, [health('n1', { unlinked: ['n3'] }), node('n3', { contact: 'unlinked' })]],
    ['warn', `${served} the disk of n2 is nearly full`, [health('n2', { disk: full(90) })]],
    ['warn', `${served} the disk of n2 is nearly full`, [health('n2', { disk: full(50), diskRoomBytes: 5 })]],
    ['warn', `${served} the disk of n2 is full`, [health('n2', { disk: full(50), diskRoomBytes: 0 })]],
    ['bad', 'Writes that add data fail', [health('n1', { diskRoomBytes: 0 }), health('n2', { diskRoomBytes: 0 })]],
    ['warn', `${served} the memory of n2 is nearly full`, [health('n2', { memory: full(95) })]],
    ['warn', `${served} n2 is overloaded`, [health('n2', { load: { commandsPerSecond: 1, busyShare: 0.95, failures: [] } })]],
    ['warn', `${served} the keys of database 1 on n2 are near maxmemory`, [keyspace(1, { filled: [{ node: 'n2', share: 0.9 }] })]],
    ['warn', `${served} the certificate of n2 expires within 3 days`, [health('n1', expiresIn(9 * DAY_MS)), health('n2', expiresIn(2.5 * DAY_MS))]],
    ['warn', `${served} the clock of n2 is 3.2 s ahead`, [withoutMirror, health('n2', { clockOffsetMs: 3_240 }), node('n2', { isClockOff: true })]],
    ['warn', `${served} n2 has future-dated records`, [health('n2', { quarantined: 4 })]],
    ['warn', 'A few commands have failed', [health('n2', failures(1))]],
    ['bad', 'Commands are failing', [health('n2', failures(20))]],
    ['bad', 'Database 1 is unavailable', [down('n2'), down('n3'), copies(1, 1, 1)]],
    ['bad', 'Database 1 is unavailable for some keys', [down('n2'), down('n3'), copies(1, 1, 0.002)]],
    ['bad', 'Database 1 is unavailable', [node('n2', { isRebuilding: true }), node('n3', { isRebuilding: true }), copies(1, 1, 1)]],
    ['bad', 'Database 1 rejects writes', [health('n2', REFUSAL), health('n3', REFUSAL), copies(1, 1, 1, true)]],
    ['bad', 'Database 3 is unavailable', [set({ groups: [{ ...HEALTHY.groups[0]!, leader: undefined }] })]],
    ['bad', 'Writes through n2 fail', [health('n2', { ...REFUSAL, disk: full(100) })]],
    ['bad', 'Writes to database 1 fail', [keyspace(1, { filled: [{ node: 'n2', share: 0.995 }] })]],
    ['bad', 'New TLS connections to n2 fail', [health('n2', expiresIn(-1))]],
    ['bad', 'n1 serves no clients', [set({ outside: { state: 'loading', reason: 'it is reading its disk' } })]],
  ])('is %s: %s (%#)', (level, headline, changes) => {
    const diagnosis = diagnosisOf(changes);
    expect(diagnosis).toMatchObject({ level, headline });
    expect(diagnosis.problems).toHaveLength(level === 'ok' ? 0 : 1);
    for (const { steps } of diagnosis.problems) expect(steps[0]!.label).toBe('Do this');
  });

  it.each<[string, readonly Change[]]>([
    ['Every database tolerates the loss of any one node.', []],
    ['Do not stop a node now: database 1 has no replica to spare.', [copies(1, 2)]],
    ['Do not stop a node now.', [copies(1, 1, 1)]],
    ['Do not restart a node until all nodes respond.', [node('n3', { contact: 'silent' })]],
    ['Do not restart a node until the ring has settled.', [changing]],
    ['Do not restart a node until all replicas have caught up.', [health('n2', { hints: 1 })]],
    ['This is the only node: while it is stopped, no client is served.', [set({ nodes: HEALTHY.nodes.slice(0, 1) })]],
  ])('advises: %s', (advice, changes) => {
    expect(diagnosisOf(changes).advice).toBe(advice);
  });

  it('puts what clients notice first, and leaves out errors that a cause explains', () => {
    const { problems } = diagnosisOf([down('n3'), health('n1', failures(500)), health('n2', REFUSAL)]);
    expect(problems.map(({ title }) => title)).toEqual(['The disk of n2 rejects writes', 'n3 is down']);
  });

  it('infers nothing from the last report of a node that is down', () => {
    const { problems } = diagnosisOf([health('n3', { ...REFUSAL, memory: full(99), unlinked: ['n1'] }), down('n3')]);
    expect(problems.map(({ title }) => title)).toEqual(['n3 is down']);
  });

  it('has one problem for a cause that 60 nodes share', () => {
    const [first] = health('n1', { disk: full(95) })(HEALTHY).nodes;
    const nodes = Array.from({ length: 60 }, (_, i) => ({ ...first!, name: `n${i + 1}` }));
    const { problems } = diagnosisOf([set({ nodes })]);
    expect(problems.map(({ title }) => title)).toEqual(['The disks of n1, n2, n3, n4 and 56 others are nearly full']);
    expect(problems[0]!.nodes).toHaveLength(60);
  });

  it('shell-quotes text that comes from a peer', () => {
    const { problems } = diagnosisOf([health('n2', { disk: full(95), dataDir: "/it's $(mine)" })]);
    expect(problems[0]!.steps[0]!.command!.line).toBe("du -sh '/it'\\''s $(mine)'/*");
  });

  it('names a live node to query when this one stops responding', () => {
    expect(diagnosisOf([down('n2')]).ifSilent.steps[0]!.command!.line).toBe('ask n3 COTERIE NODES');
  });
});
