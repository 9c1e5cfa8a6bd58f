import { describe, expect, it } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { overviewOf } from '../../../src/node/console/overview.ts';
import { decodeControl, encodeControl } from '../../../src/node/member/control-messages.ts';
import { parseReportMessage, type Report } from '../../../src/node/messages/report-messages.ts';
import { SLOW } from '../../support/long.ts';
import { IN_MEMORY, WatchedNodes } from '../console/watched-nodes.ts';
import { client, type Envelope, Nodes } from '../test-nodes.ts';

const isReport = ({ bytes }: Envelope): boolean =>
  bytes[0] === MessageType.control && decodeControl(bytes)?.kind === 'report';

/** The messages of the console that are sent from now on. */
function overhear(nodes: Nodes): readonly Envelope[] {
  const envelopes: Envelope[] = [];
  nodes.lost = envelope => isReport(envelope) && envelopes.push(envelope) < 0;
  return envelopes;
}

const contactsOf = (nodes: WatchedNodes): readonly string[] => nodes.look().cluster.nodes.map(({ contact }) => contact);

describe('Reports', () => {
  it('cost no message without viewers, and one query a second for any number of them', () => {
    const nodes = new WatchedNodes(IN_MEMORY);
    const envelopes = overhear(nodes);
    nodes.advance(10_000);
    expect(envelopes).toEqual([]);
    for (let viewer = 0; viewer < 20; viewer++) nodes.look();
    expect(envelopes.map(({ from, to }) => `${from}>${to}`)).toEqual(['n1>n2', 'n1>n3', 'n2>n1', 'n3>n1']);
  });

  it('of a member that stops responding are kept with their age, and count for nothing', SLOW, () => {
    const nodes = new WatchedNodes(IN_MEMORY);
    nodes.reply('n3', 0, 'GET k');
    nodes.advance(1_000);
    expect(nodes.look().cluster.keyspaces[0]!.commandsPerSecond).toBeGreaterThan(0);
    nodes.lost = envelope => envelope.from === 'n3' && isReport(envelope);
    nodes.advance(4_000);
    expect(contactsOf(nodes)).toEqual(['reports', 'reports', 'awaited']);
    nodes.advance(2_000);
    const { cluster, diagnosis } = nodes.look();
    expect(cluster.nodes[2]).toMatchObject({ contact: 'silent', health: { clients: 1 } });
    expect(cluster.nodes[2]!.reportAgeMs).toBeGreaterThan(6_000);
    expect(cluster.keyspaces[0]!.commandsPerSecond).toBe(0);
    expect(diagnosis.headline).toBe('Clients are served, but n3 does not respond to n1');
  });

  it('are kept if they come after the node has stopped waiting', () => {
    const nodes = new WatchedNodes(IN_MEMORY);
    const late: Envelope[] = [];
    nodes.lost = envelope => envelope.from === 'n3' && isReport(envelope) && late.push(envelope) > 0;
    expect(contactsOf(nodes)).toEqual(['reports', 'reports', 'awaited']);
    nodes.node('n1').receive('n3', late[0]!.bytes);
    expect(contactsOf(nodes)).toEqual(['reports', 'reports', 'reports']);
  });

  it('of a node without a cluster report what it waits for', () => {
    const node = new Nodes().add('n1');
    let isDone = false;
    node.reports.refresh(() => {
      isDone = true;
    });
    const { diagnosis } = overviewOf(node, { name: 'default', hasLoggedIn: false, maySeeSlowCommands: true });
    expect(isDone).toBe(true);
    expect(diagnosis.problems.map(({ title }) => title)).toEqual(['n1 is not in a cluster: 1 of 3 members seen']);
  });

  it('count each key once, and none where that is not possible', SLOW, () => {
    const nodes = new WatchedNodes(IN_MEMORY);
    for (const db of [0, 1, 2, 3]) nodes.reply('n2', db, 'MSET a 1 b 2');
    nodes.advance(2_000);
    // A poll starts the counts, and does not wait for them.
    const keys = () => {
      nodes.look();
      nodes.advance(3_000);
      return nodes.look().cluster.keyspaces.map(keyspace => keyspace.keys?.count);
    };
    expect(keys()).toEqual([2, 2, 2, 2]);
    nodes.crash('n2', 'n3');
    nodes.advance(5_000);
    expect(keys()).toEqual([2, undefined, 2, undefined]);
  });
});

describe('The slow commands', () => {
  function slowAfter(db: number, line: string): string {
    const nodes = new WatchedNodes(IN_MEMORY, 2);
    nodes.node('n2').clients.slowLog.slowerThanMicros = 0;
    nodes.reply('n2', db, line);
    const calls = nodes.look().slow!.map(({ call }) => call.join(''));
    return calls.find(call => !call.startsWith('SELECT'))!;
  }

  it.each([
    [0, 'SET k secret EX 10', 'SET k …'],
    [1, 'MSET a secret b secret', 'MSET a … b …'],
    [3, 'EVAL return(1) 1 k secret', 'EVAL … k …'],
    [0, 'PUBLISH news secret', 'PUBLISH …'],
    [0, 'CLIENT SETNAME secret', 'CLIENT SETNAME …'],
    [0, 'KEYS user:*', 'KEYS user:*'],
    [
      0,
      `DEL ${`${'k'.repeat(100)} `.repeat(50)}`.trim(),
      `DEL ${'k'.repeat(100)} ${'k'.repeat(100)} ${'k'.repeat(47)}…`,
    ],
  ])('of another node show keys and no values (%#)', (db, line, shown) => {
    expect(slowAfter(db, line)).toBe(shown);
  });
});

describe('The load', () => {
  function busyNode(): { nodes: WatchedNodes; each: (seconds: number, ...lines: readonly string[]) => void } {
    const nodes = new WatchedNodes(IN_MEMORY);
    const { execute } = client(nodes.node('n2'));
    const each = (seconds: number, ...lines: readonly string[]): void => {
      for (let second = 0; second < seconds; second++) {
        for (const line of lines) execute(line);
        nodes.advance(1_000);
      }
    };
    return { nodes, each };
  }

  it('is an average over ten seconds, which CONFIG RESETSTAT does not disturb', SLOW, () => {
    const { nodes, each } = busyNode();
    each(12, 'GET a', 'GET b', 'PING');
    nodes.node('n2').server.resetStatistics();
    each(3, 'GET a', 'GET b', 'PING');
    const { nodes: views, keyspaces } = nodes.look().cluster;
    expect(views[1]!.health!.load!.commandsPerSecond).toBeCloseTo(3, 0);
    expect(keyspaces[0]!.commandsPerSecond).toBeCloseTo(2, 0);
    each(11);
    expect(nodes.look().cluster.keyspaces[0]).toMatchObject({ commandsPerSecond: 0, p99Micros: undefined });
  });

  it('has the latency of commands on keys, not that of blocking, admin and whole-keyspace commands', SLOW, () => {
    const { nodes, each } = busyNode();
    nodes.areSlow = true;
    each(1, 'SELECT 3');
    for (const line of ['BLPOP list 0.2', 'DBSIZE', 'COTERIE EXPLAIN k', 'CLIENT LIST']) each(2, line);
    expect(nodes.look().cluster.keyspaces[3]!.p99Micros).toBeUndefined();
    each(2, 'SET k v');
    expect(nodes.look().cluster.keyspaces[3]!.p50Micros).toBeGreaterThan(20_000);
  });

  it('keeps the latency of each minute for an hour', () => {
    const nodes = new Nodes().bootstrap(1, 2_000);
    const node = nodes.node('n1');
    const minutes = () => node.reports.stateOf('n1').report!.keyspaces[0]!.p99MicrosByMinute;
    const pass = (count: number): void => {
      for (let minute = 0; minute < count; minute++) {
        nodes.nowMs += 60_000;
        node.reports.tick();
      }
    };
    client(node).execute('GET k');
    nodes.advance(1_000);
    pass(2);
    expect(minutes()).toEqual([1, null, null]);
    pass(100);
    expect(minutes()).toEqual(new Array(60).fill(null));
  });

  it('has the errors that are the cluster’s fault, for ten seconds', SLOW, () => {
    const { nodes, each } = busyNode();
    each(2, 'NOSUCH', 'GET k');
    expect(nodes.look().diagnosis.headline).toBe('The cluster is healthy');
    nodes.node('n2').clients.counters.countError('UNAVAILABLE no answer in time');
    each(2, 'GET k');
    expect(nodes.look().diagnosis.headline).toBe('Commands are failing');
    each(10, 'GET k');
    expect(nodes.look().diagnosis.headline).toBe('The cluster is healthy');
  });
});

describe('A report message', () => {
  const report = new WatchedNodes(IN_MEMORY).node('n1').reports.stateOf('n1').report!;
  const [keyspace] = report.keyspaces;
  const slow = { agoMs: 1, micros: 1, call: Buffer.from('GET'), address: '', clientName: '' };
  const answerWith = (changes: object) => ({ type: 'answer', id: 1, report: { ...report, ...changes } });

  it('arrives as it was sent, without the fields of a later version', () => {
    const sent = answerWith({ slow: [slow], novelty: 1 }) as { type: 'answer'; id: number; report: Report };
    const { head } = encodeControl({ kind: 'report', message: sent });
    expect(decodeControl(Buffer.from(head))?.message).toEqual(answerWith({ slow: [slow] }));
  });

  it('stays below 32 KiB at all its limits', () => {
    const [text, names] = ['x'.repeat(256), new Array(8).fill('n'.repeat(64))];
    const figures = { latencies: new Array(26).fill(1e9), p99MicrosByMinute: new Array(60).fill(1e7) };
    const message = parseReportMessage(
      answerWith({
        health: { ...report.health, dataDir: text, refusal: { error: text }, unlinked: names },
        keyspaces: new Array(16).fill({ ...keyspace, ...figures }),
        groups: new Array(17).fill({ db: 1, term: 1e9, commit: 1e12, leader: names[0], voters: names }),
        slow: new Array(5).fill({ ...slow, call: Buffer.from(text), address: text, clientName: text }),
      }),
    )!;
    expect(encodeControl({ kind: 'report', message }).head.length).toBeLessThan(32 << 10);
  });

  it.each<[string, unknown]>([
    ['is no object', null],
    ['has another type', { type: 'tell', id: 1 }],
    ['lacks its id', { type: 'ask' }],
    ['lacks a part', answerWith({ health: undefined })],
    ['has a text for a number', answerWith({ health: { ...report.health, clients: '1' } })],
    ['has a number that is none', answerWith({ health: { ...report.health, clockOffsetMs: Number.NaN } })],
    ['has a negative amount', answerWith({ health: { ...report.health, hints: -1 } })],
    ['has too long a text', answerWith({ health: { ...report.health, dataDir: 'x'.repeat(257) } })],
    ['has too many keyspaces', answerWith({ keyspaces: new Array(17).fill(keyspace) })],
    ['has a histogram of another size', answerWith({ keyspaces: [{ ...keyspace, latencies: [1] }] })],
    ['has too many slow commands', answerWith({ slow: new Array(6).fill(slow) })],
    ['has too long a command', answerWith({ slow: [{ ...slow, call: Buffer.alloc(257) }] })],
  ])('is refused if it %s', (_, message) => {
    expect(parseReportMessage(message)).toBeUndefined();
  });
});
