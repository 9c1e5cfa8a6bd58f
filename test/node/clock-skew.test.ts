import { afterEach, describe, expect, it, vi } from 'vitest';
import { ClockGuard } from '../../src/cluster/clocks/clock-guard.ts';
import { wallMsOf } from '../../src/cluster/clocks/hybrid-clock.ts';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { leaderlessOf } from '../../src/sim/checkers/stored-keyspace.ts';
import { MAX_MAP_BYTES } from '../../src/storage/records/field-map.ts';
import { SLOW } from '../support/long.ts';
import { client, Nodes, three } from './test-nodes.ts';

const HOUR_MS = 3_600_000;

/** Three nodes that know each other's clocks. */
function judged(): Nodes {
  const nodes = three();
  nodes.advance(5_000);
  return nodes;
}

/** When the node's version of the key was written, in ms since the start of the test; undefined if there is none. */
function writtenMs(nodes: Nodes, name: string, key: string, db = 1): number | undefined {
  const record = nodes.heldAt(name, key, db);
  return record && wallMsOf(record.dot.stamp) - 1_800_000_000_000;
}

/** From now on the node trusts its own clock, whatever the others' show. */
function blind(nodes: Nodes, name: string): void {
  const { clock } = leaderlessOf(nodes.nodes.get(name)!)!.context;
  const ownMs = () => 1_800_000_000_000 + nodes.nowMs + (nodes.wallOffsetsMs.get(name) ?? 0);
  vi.spyOn(clock, 'wallMs').mockImplementation(ownMs);
}

afterEach(() => {
  vi.restoreAllMocks();
});

describe('A node whose clock is skewed', () => {
  it('logs that, shows it in INFO and notifies the other nodes, until the clock is right again', () => {
    const nodes = judged();
    for (const node of nodes.nodes.values()) expect(node.member.clockVerdict.state).toBe('ok');
    nodes.wallOffsetsMs.set('n2', HOUR_MS);
    nodes.advance(5_000);
    const n2 = nodes.nodes.get('n2')!;
    expect(n2.member.clockVerdict.state).toBe('off');
    expect(Math.abs(n2.member.clockVerdict.offsetMs - HOUR_MS)).toBeLessThan(500);
    expect(nodes.logged).toContain('n2: the clock of this node is off, so it cannot timestamp writes: set the clock');
    expect(nodes.nodes.get('n1')!.member.memberOf('n2')!.clockOff).toBe(true);
    expect(nodes.nodes.get('n1')!.member.clockVerdict.state).toBe('ok');
    expect(nodes.run('n2', 0, 'INFO')).toContain('clock_state:off');
    nodes.wallOffsetsMs.set('n2', 0);
    nodes.advance(5_000);
    expect(n2.member.clockVerdict.state).toBe('ok');
    expect(nodes.logged).toContain('n2: the clock of this node is back in sync');
    expect(nodes.nodes.get('n1')!.member.memberOf('n2')!.clockOff).toBe(false);
  });

  it.each([HOUR_MS, -HOUR_MS])(
    "by %i ms has other nodes timestamp its clients' writes, and still serves reads",
    offsetMs => {
      const nodes = judged();
      nodes.wallOffsetsMs.set('n2', offsetMs);
      nodes.advance(1_000);
      const lines = Array.from({ length: 20 }, (_, i) => `SET key${i} v`);
      expect(nodes.run('n2', 0, 'SELECT 1', ...lines, 'SELECT 0', 'SET here v')).toBe('+OK\r\n'.repeat(23));
      for (let i = 0; i < 20; i++) {
        for (const name of nodes.nodes.keys())
          expect(Math.abs(writtenMs(nodes, name, `key${i}`)! - nodes.nowMs)).toBeLessThan(2_000);
      }
      expect(nodes.run('n2', 0, 'SELECT 1', 'GET key1', 'GET none')).toBe('+OK\r\n$1\r\nv\r\n$-1\r\n');
    },
  );

  it.each([HOUR_MS, -HOUR_MS])(
    'by %i ms timestamps nothing with it, even before the clocks are compared again',
    offsetMs => {
      const nodes = judged();
      nodes.wallOffsetsMs.set('n2', offsetMs);
      expect(nodes.run('n2', 0, 'SET a v', 'SELECT 1', 'SET b v')).toBe('+OK\r\n+OK\r\n+OK\r\n');
      for (const name of nodes.nodes.keys()) {
        for (const [db, key] of ['a', 'b'].entries()) {
          expect(Math.abs(writtenMs(nodes, name, key, db)! - nodes.nowMs)).toBeLessThan(2_000);
        }
      }
    },
  );

  it.each([HOUR_MS, -HOUR_MS])('by %i ms expires keys on time, and sets correct expiries', SLOW, offsetMs => {
    const nodes = judged();
    expect(nodes.run('n1', 0, 'SET before v PX 60000')).toBe('+OK\r\n');
    nodes.wallOffsetsMs.set('n2', offsetMs);
    nodes.advance(1_000);
    expect(nodes.run('n2', 0, 'GET before', 'SET after v PX 60000')).toBe('$1\r\nv\r\n+OK\r\n');
    for (const name of nodes.nodes.keys()) {
      for (const key of ['before', 'after']) expect(nodes.run(name, 0, `TTL ${key}`)).toMatch(/^:(59|60)\r\n$/);
    }
    nodes.advance(60_000);
    for (const name of nodes.nodes.keys()) expect(nodes.run(name, 0, 'GET before', 'GET after')).toBe('$-1\r\n$-1\r\n');
  });

  it('refuses a write with the reason if no other node can timestamp it', () => {
    const nodes = judged();
    nodes.wallOffsetsMs.set('n2', HOUR_MS);
    nodes.advance(200);
    for (const other of ['n1', 'n3']) nodes.nodes.get('n2')!.linkDown(other);
    expect(nodes.run('n2', 0, 'SET k v')).toMatch(/^-UNAVAILABLE the clock of n2 is off by 3600\d{3} ms\r\n$/);
  });

  it('issues no timestamps after its clock was corrected, while its last ones are still in the future', () => {
    const nodes = judged();
    blind(nodes, 'n2');
    nodes.wallOffsetsMs.set('n2', HOUR_MS);
    expect(nodes.run('n2', 0, 'SET k ahead')).toBe('+OK\r\n');
    nodes.wallOffsetsMs.set('n2', 0);
    vi.restoreAllMocks();
    nodes.advance(1_000);
    expect(nodes.run('n2', 0, 'SELECT 1', 'SET q v')).toBe('+OK\r\n+OK\r\n');
    for (const name of nodes.nodes.keys())
      expect(Math.abs(writtenMs(nodes, name, 'q')! - nodes.nowMs)).toBeLessThan(2_000);
  });
});

describe('A node that starts with a skewed clock', () => {
  /** Three nodes of which n3 has restarted with such a clock and has just joined again. */
  function restarted(offsetMs: number): Nodes {
    const nodes = judged();
    nodes.wallOffsetsMs.set('n3', offsetMs);
    for (const other of ['n1', 'n2']) nodes.nodes.get(other)!.linkDown('n3');
    const n3 = nodes.add('n3');
    for (const other of ['n1', 'n2']) nodes.link(other, 'n3');
    while (n3.cluster === undefined) nodes.advance(20);
    return nodes;
  }

  it.each([HOUR_MS, -HOUR_MS])('by %i ms timestamps nothing with that clock', SLOW, offsetMs => {
    const nodes = restarted(offsetMs);
    for (let i = 0; i < 100; i++) {
      nodes.run('n3', 0, `SET key${i} v`, 'SELECT 1', `SET key${i} v`);
      for (const db of [0, 1]) {
        const atMs = writtenMs(nodes, 'n3', `key${i}`, db);
        if (atMs !== undefined) expect(Math.abs(atMs - nodes.nowMs)).toBeLessThan(2_000);
      }
      nodes.advance(20);
    }
    expect(nodes.nodes.get('n3')!.member.clockVerdict.state).toBe('off');
  });
});

describe('A node of three that starts while another is down', () => {
  function pair(offsetMs: number): Nodes {
    const nodes = judged();
    for (const name of ['n1', 'n3']) nodes.nodes.get('n2')!.linkDown(name);
    for (const name of ['n1', 'n3']) nodes.nodes.get(name)!.linkDown('n2');
    nodes.lost = ({ from, to }) => [from, to].includes('n2');
    nodes.nodes.get('n1')!.linkDown('n3');
    nodes.wallOffsetsMs.set('n3', offsetMs);
    nodes.add('n3');
    nodes.link('n1', 'n3');
    nodes.advance(5_000);
    return nodes;
  }

  it('timestamps writes if the clock of the third node agrees with its own', SLOW, () => {
    const nodes = pair(500);
    nodes.nodes.get('n3')!.linkDown('n1');
    expect(nodes.run('n3', 0, 'SET k v')).toBe('+OK\r\n');
  });

  it(
    'has the third node timestamp its writes if their clocks differ, and refuses them with the reason if it cannot reach that node',
    SLOW,
    () => {
      const nodes = pair(HOUR_MS);
      expect(nodes.run('n3', 0, 'SET k v')).toBe('+OK\r\n');
      expect(Math.abs(writtenMs(nodes, 'n1', 'k', 0)! - nodes.nowMs)).toBeLessThan(2_000);
      expect(nodes.run('n3', 0, 'INFO')).toContain('clock_state:doubtful');
      expect(nodes.run('n3', 0, 'COTERIE NODES')).toMatch(/\r\nn3\r\n[\s\S]*?clock-off\r\n\$3\r\nyes/);
      nodes.wallOffsetsMs.set('n3', 0);
      nodes.advance(2_000);
      expect(nodes.run('n3', 0, 'COTERIE NODES')).not.toContain('clock-off\r\n$3\r\nyes');
      nodes.wallOffsetsMs.set('n3', HOUR_MS);
      nodes.advance(200);
      nodes.nodes.get('n3')!.linkDown('n1');
      expect(nodes.run('n3', 0, 'SET k v')).toMatch(
        /^-UNAVAILABLE the clock of n3 differs by 3600\d{3} ms from that of another node, and too few nodes are reachable to tell which is right\r\n$/,
      );
    },
  );

  it('expires no key too early, though its own clock is an hour ahead', SLOW, () => {
    const nodes = pair(HOUR_MS);
    expect(nodes.run('n1', 0, 'SET k v PX 60000')).toBe('+OK\r\n');
    expect(nodes.run('n3', 0, 'TTL k')).toMatch(/^:(59|60)\r\n$/);
  });
});

describe('A node of two whose clock was ahead', () => {
  it('returns a value that it had dropped too early when the clock is right again', () => {
    const nodes = new Nodes();
    for (const name of ['n1', 'n2']) nodes.add(name, { expectNodes: 2 });
    nodes.link('n1', 'n2');
    nodes.advance(5_000);
    expect(nodes.run('n1', 0, 'SET k v PX 60000')).toBe('+OK\r\n');
    nodes.wallOffsetsMs.set('n2', HOUR_MS);
    nodes.advance(1_000);
    expect(nodes.run('n2', 0, 'GET k')).toBe('$-1\r\n');
    nodes.wallOffsetsMs.set('n2', 0);
    expect(nodes.run('n2', 0, 'GET k')).toBe('$1\r\nv\r\n');
  });
});

describe('Clocks that all step forward together, as when their machine resumes', () => {
  it.each([3_650, HOUR_MS])('by %i ms refuse writes only until they have been compared again', offsetMs => {
    const nodes = judged();
    const names = [...nodes.nodes.keys()];
    for (const name of names) nodes.wallOffsetsMs.set(name, offsetMs);
    for (const name of names) expect(nodes.run(name, 0, 'INFO')).toContain('clock_state:off');
    expect(nodes.run('n1', 0, 'SET k v')).toMatch(/^-UNAVAILABLE/);
    nodes.advance(1_000);
    for (const name of names) expect(nodes.run(name, 0, 'SET k v', 'SELECT 1', 'SET k v')).toBe('+OK\r\n'.repeat(3));
    expect(Math.abs(writtenMs(nodes, 'n1', 'k')! - nodes.nowMs - offsetMs)).toBeLessThan(500);
  });
});

describe('Clocks that are all set back together', () => {
  it.each([[['n1', 'n2', 'n3']], [['n1', 'n2']]])('keep issuing timestamps above the last ones: %j', names => {
    const nodes = judged();
    expect(nodes.run('n1', 0, 'SELECT 1', 'SET k before')).toBe('+OK\r\n+OK\r\n');
    const beforeMs = writtenMs(nodes, 'n1', 'k')!;
    for (const name of names) nodes.wallOffsetsMs.set(name, -HOUR_MS);
    nodes.advance(5_000);
    for (const name of ['n1', 'n2', 'n3'])
      expect(nodes.run(name, 0, 'SELECT 1', `SET k ${name}`)).toBe('+OK\r\n+OK\r\n');
    expect(nodes.run('n1', 0, 'SELECT 1', 'GET k')).toBe('+OK\r\n$2\r\nn3\r\n');
    expect(writtenMs(nodes, 'n1', 'k')! - beforeMs).toBeLessThan(10);
  });

  it('let a restarted node receive all records: none is quarantined', SLOW, () => {
    const nodes = judged();
    nodes.run('n1', 0, 'SELECT 1', 'SET k before');
    for (const name of ['n1', 'n2', 'n3']) nodes.wallOffsetsMs.set(name, -HOUR_MS);
    nodes.advance(5_000);
    for (const other of ['n1', 'n2']) nodes.nodes.get(other)!.linkDown('n3');
    const n3 = nodes.add('n3');
    for (const other of ['n1', 'n2']) nodes.link(other, 'n3');
    nodes.advance(15_000);
    expect(n3.member.clockVerdict.state).toBe('ok');
    expect(writtenMs(nodes, 'n3', 'k')).toBeDefined();
    nodes.run('n1', 0, 'SELECT 1', 'SET k after');
    expect(leaderlessOf(n3)!.context.quarantine.size).toBe(0);
    expect(nodes.run('n3', 0, 'SELECT 1', 'GET k')).toBe('+OK\r\n$5\r\nafter\r\n');
  });
});

describe('Clocks of a large, quiet cluster that are all set back together', () => {
  const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7'];

  /** The clocks are set back after writes that only the three replicas of each key know. The last was to `key2`. */
  function setBack(): Nodes {
    const nodes = new Nodes().bootstrap(NAMES.length, 8_000);
    for (let i = 0; i < 3; i++) {
      nodes.advance(10_000);
      expect(nodes.run('n1', 0, 'SELECT 1', `SET key${i} before`)).toBe('+OK\r\n+OK\r\n');
    }
    for (const name of NAMES) nodes.wallOffsetsMs.set(name, -HOUR_MS);
    nodes.advance(5_000);
    return nodes;
  }

  it('continue above the latest timestamp, though only the replicas of one key know it', SLOW, () => {
    const nodes = setBack();
    for (const name of NAMES) expect(nodes.run(name, 0, 'SELECT 1', `SET key2 ${name}`)).toBe('+OK\r\n+OK\r\n');
    expect(nodes.run('n1', 0, 'SELECT 1', 'GET key2')).toBe('+OK\r\n$2\r\nn7\r\n');
  });

  it('let a replica that restarts without its data receive all records: none is quarantined', SLOW, () => {
    const nodes = setBack();
    const [lost] = NAMES.filter(name => writtenMs(nodes, name, 'key2') !== undefined);
    const others = NAMES.filter(name => name !== lost);
    for (const other of others) nodes.nodes.get(other)!.linkDown(lost!);
    const node = nodes.add(lost!);
    for (const other of others) nodes.link(other, lost!);
    // It learns the others' clocks before it rebuilds its data.
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.syncOpen;
    nodes.advance(5_000);
    expect([node.member.clockVerdict.state, node.cluster!.rebuildingSlots > 0]).toEqual(['ok', true]);
    nodes.lost = () => false;
    nodes.advance(15_000);
    expect([leaderlessOf(node)!.context.quarantine.size, node.cluster!.rebuildingSlots]).toEqual([0, 0]);
    expect(nodes.run(lost!, 0, 'GET key2', 'SELECT 1', 'GET key2')).toBe('$-1\r\n+OK\r\n$6\r\nbefore\r\n');
  });
});

describe('Two nodes of three whose clocks are set together while the third is down', () => {
  it.each([HOUR_MS, -HOUR_MS])('by %i ms accept their new time and timestamp writes with it', offsetMs => {
    const nodes = judged();
    nodes.crash('n3');
    nodes.advance(10_000);
    for (const name of ['n1', 'n2']) nodes.wallOffsetsMs.set(name, offsetMs);
    nodes.advance(10_000);
    for (const name of ['n1', 'n2'])
      expect(nodes.run(name, 0, 'SET k v', 'SELECT 1', 'SET k v')).toBe('+OK\r\n'.repeat(3));
  });
});

describe('max-clock-drift', () => {
  it.each([
    [500, 'off'],
    [2_000, 'ok'],
  ])('of %i ms makes a clock that is a second ahead count as %s', (maxClockDriftMs, state) => {
    const nodes = three({ maxClockDriftMs });
    nodes.advance(5_000);
    nodes.wallOffsetsMs.set('n2', 1_000);
    nodes.advance(5_000);
    expect(nodes.nodes.get('n2')!.member.clockVerdict.state).toBe(state);
  });
});

describe('A record with a timestamp an hour ahead', () => {
  function ahead(write = 'SET k ahead'): Nodes {
    const nodes = judged();
    blind(nodes, 'n2');
    nodes.wallOffsetsMs.set('n2', HOUR_MS);
    nodes.run('n2', 0, write);
    return nodes;
  }

  it('is neither served nor acknowledged by the other nodes, and loses against later writes', () => {
    const nodes = ahead();
    for (const name of ['n1', 'n3']) expect(writtenMs(nodes, name, 'k', 0)).toBeUndefined();
    expect(nodes.run('n1', 0, 'GET k')).toBe('$-1\r\n');
    expect(nodes.run('n1', 0, 'SET k good')).toBe('+OK\r\n');
    nodes.advance(1_000);
    expect(nodes.run('n3', 0, 'GET k')).toBe('$4\r\ngood\r\n');
    const last = leaderlessOf(nodes.nodes.get('n1')!)!.context.stamps.last;
    expect(wallMsOf(last) - 1_800_000_000_000 - nodes.nowMs).toBeLessThan(2_000);
  });

  it('is listed by COTERIE QUARANTINE LIST, and deleted by DROP', () => {
    const nodes = ahead();
    const listed = nodes.run('n1', 0, 'COTERIE QUARANTINE LIST');
    expect(listed).toMatch(/\$3\r\nkey\r\n\$1\r\nk\r\n[\s\S]*ahead-ms\r\n:36\d{5}\r\n\$4\r\nfrom\r\n\$2\r\nn2\r\n/);
    expect(nodes.run('n1', 0, 'INFO')).toContain('quarantined:1\r\n');
    expect(nodes.run('n1', 0, 'COTERIE QUARANTINE DROP k', 'COTERIE QUARANTINE LIST')).toBe(':1\r\n*0\r\n');
  });

  it('is listed and deleted by the key of its collection, if it is a field', () => {
    const nodes = ahead(`HSET k a 1 b ${'2'.repeat(MAX_MAP_BYTES)}`);
    expect(nodes.run('n1', 0, 'COTERIE QUARANTINE LIST').match(/key\r\n\$1\r\nk\r\n/g)).toHaveLength(2);
    const drops = ['COTERIE QUARANTINE DROP a', 'COTERIE QUARANTINE DROP k'];
    expect(nodes.run('n1', 0, ...drops, 'COTERIE QUARANTINE LIST')).toBe(':0\r\n:2\r\n*0\r\n');
  });

  it('is not acknowledged in a quorum keyspace', () => {
    const nodes = judged();
    blind(nodes, 'n2');
    nodes.wallOffsetsMs.set('n2', HOUR_MS);
    const redis = client(nodes.nodes.get('n2')!);
    redis.execute('SELECT 1');
    redis.execute('SET k ahead');
    nodes.settle();
    expect(redis.output()).toBe('+OK\r\n');
    nodes.advance(600);
    expect(redis.output()).toMatch(/^-UNAVAILABLE 1 of 2 replicas acknowledged/);
  });

  it('would win against later writes without the quarantine, so these tests notice if it is missing', () => {
    vi.spyOn(ClockGuard.prototype, 'isTooFarAhead').mockReturnValue(false);
    const nodes = ahead();
    expect(nodes.run('n1', 0, 'GET k', 'SET k good')).toBe('$5\r\nahead\r\n+OK\r\n');
    expect(writtenMs(nodes, 'n1', 'k', 0)! - nodes.nowMs).toBeGreaterThan(HOUR_MS / 2);
  });
});
