// @module-tag heavy

import { describe, expect, it, vi } from 'vitest';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { DEFAULT_LOG_LIMITS } from '../../src/strong/member/log-limits.ts';
import { SnapshotEncoder } from '../../src/strong/member/snapshot/snapshot.ts';
import { type Client, LinkedNodes } from '../node/linked-nodes.ts';
import { SLOW } from '../support/long.ts';
import { MOVES, ShardedNodes, STAYS } from './shards/sharded-nodes.ts';
import { groupOf, STRONG, votersSeenBy, withLogLimits } from './strong-nodes.ts';

/** Costs the steps of one time slice, 20 ms here, and next to no CPU. */
const SLICE = "redis.log(redis.LOG_NOTICE, '')";
const ENDLESS = `while redis.call('EXISTS', KEYS[1]) == 0 do ${SLICE} end`;
const ENDLESS_WRITER = `while true do redis.call('INCR', KEYS[1]) ${SLICE} end`;
const LONG_WRITER = `for _ = 1, 300 do redis.call('INCR', KEYS[1]) ${SLICE} end return 1`;

const KILLED = /^-ERR Script killed by user with SCRIPT KILL\.\.\. script: \w{40}, on @user_script:1\.$/;
const BUSY = '-BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.';
const SET_THRESHOLD = 'CONFIG SET busy-reply-threshold 5000';
const NOT_BUSY = '-NOTBUSY No scripts in execution right now.';

const POLICY: KeyspacePolicy = { ...STRONG, db: 0 };
const ON_DISK: KeyspacePolicy = { ...POLICY, durability: 'sync' };

/** Nodes with one strong keyspace, whose log is compacted every few entries. */
class ScriptNodes extends LinkedNodes {
  constructor(policy = POLICY, count = 3) {
    const engines = withLogLimits({ ...DEFAULT_LOG_LIMITS, compactAfterEntries: 10 });
    super({ keyspaces: [policy], engines }, undefined, count);
    this.areSlow = true;
  }

  /** The leader first. */
  get voters(): readonly [string, string, string] {
    return votersSeenBy(this, [...this.nodes.keys()][0]!) as [string, string, string];
  }

  restart(...names: readonly string[]): void {
    for (const name of names) this.kill(name);
    this.bringBack(...names);
  }

  /** Makes the others compact their logs. */
  write(name: string, count: number): void {
    const client = this.client(name);
    for (let i = 0; i < count; i++) expect(client.call('INCR writes')).toMatch(/^:/);
  }

  expectEqualReplicas(): void {
    this.advance(8_000);
    const states = [...this.nodes.keys()].map(name => {
      const { isApplying, machine } = groupOf(this, name, 0);
      return `${isApplying} ${machine.replica.header.version} ${machine.replica.header.digest}`;
    });
    expect([...new Set(states)]).toEqual([expect.stringMatching(/^false /)]);
  }
}

/** Starts a script on the key, and lets time pass. It is still running then. */
function begin(nodes: LinkedNodes, name: string, script: string, forMs = 6_000, key = 'n'): Client {
  const client = nodes.client(name);
  client.send(`EVAL "${script}" 1 ${key}`);
  nodes.advance(forMs);
  expect(client.received()).toBe('');
  return client;
}

function replyOf(nodes: LinkedNodes, client: Client): string {
  for (let ms = 0; client.session.isWaiting && ms < 60_000; ms += 20) nodes.advance(20);
  return client.received();
}

/** Like `Client.call`, for a reply that may take a minute. */
function call(nodes: LinkedNodes, name: string, line: string): string {
  const client = nodes.client(name);
  client.send(line);
  return replyOf(nodes, client);
}

describe('SCRIPT KILL', () => {
  it.each([0, 1, 2, 3])('ends an endless script through the leader, a follower or a node without a voter: %d', i => {
    const nodes = new ScriptNodes(POLICY, 4);
    const { voters } = nodes;
    const name = voters[i] ?? [...nodes.nodes.keys()].find(each => !voters.includes(each))!;
    const operator = nodes.client(name, 'SET k v', SET_THRESHOLD);
    expect(operator.call('SCRIPT KILL')).toBe(NOT_BUSY);
    const caller = begin(nodes, voters[1], ENDLESS);
    expect(['GET k', 'SET k w', 'FUNCTION KILL'].map(line => operator.call(line))).toEqual([BUSY, BUSY, BUSY]);
    expect(['SCRIPT KILL', 'GET k', 'SCRIPT KILL'].map(line => operator.call(line))).toEqual(['+OK', '$1 v', NOT_BUSY]);
    expect(replyOf(nodes, caller)).toMatch(KILLED);
  });

  it('releases the commands that wait for the script while no threshold is set', SLOW, () => {
    const nodes = new ScriptNodes();
    const other = nodes.client('n2', 'SET k v');
    begin(nodes, 'n1', ENDLESS);
    other.send('GET k');
    nodes.advance(500);
    expect(nodes.client('n3').call('SCRIPT KILL')).toBe('+OK');
    expect(replyOf(nodes, other)).toBe('$1 v');
  });

  it('waits for a script that ends before busy-reply-threshold', () => {
    const nodes = new ScriptNodes();
    const caller = begin(nodes, 'n1', `for _ = 1, 200 do ${SLICE} end return 1`, 1_000);
    expect(nodes.client('n2').call('SCRIPT KILL')).toBe(NOT_BUSY);
    expect(replyOf(nodes, caller)).toBe(':1');
  });

  it('lets the commands after the script run, in its transaction and on its connection', SLOW, () => {
    const nodes = new ScriptNodes();
    const caller = nodes.client('n1', 'MULTI', 'INCR n', `EVAL "${ENDLESS}" 1 other`, 'INCR n');
    caller.send('EXEC');
    nodes.advance(6_000);
    caller.send('INCR n');
    expect(nodes.client('n2').call('SCRIPT KILL')).toBe('+OK');
    expect(replyOf(nodes, caller)).toMatch(/^\*3 :1 -ERR Script killed .* :2 :3$/);
  });

  it('ends a read-only script, and FUNCTION KILL a function', SLOW, () => {
    const nodes = new ScriptNodes();
    const [caller, operator] = [nodes.client('n1'), nodes.client('n2')];
    caller.send(`EVAL_RO "${ENDLESS}" 1 n`);
    nodes.advance(6_000);
    expect(operator.call('SCRIPT KILL')).toBe('+OK');
    expect(replyOf(nodes, caller)).toMatch(KILLED);
    caller.call(`FUNCTION LOAD "#!lua name=l\\nredis.register_function('f', function(KEYS) ${ENDLESS} end)"`);
    caller.send('FCALL f 1 n');
    nodes.advance(6_000);
    expect(operator.call('SCRIPT KILL')).toBe(BUSY.replace('SCRIPT', 'FUNCTION'));
    expect(operator.call('FUNCTION KILL')).toBe('+OK');
    expect(replyOf(nodes, caller)).toMatch(/^-ERR Script killed .* script: f, on @user_function:2\.$/);
  });

  it('reaches the strong keyspace from another database', SLOW, () => {
    const nodes = new LinkedNodes();
    nodes.areSlow = true;
    nodes.client('n1', 'SELECT 3').send(`EVAL "${ENDLESS}" 1 n`);
    nodes.advance(6_000);
    const admin = nodes.client('n2', 'ACL SETUSER tenant on nopass +@all db=0');
    expect(nodes.client('n2', 'AUTH tenant x').call('SCRIPT KILL')).toBe(NOT_BUSY);
    expect(admin.call('SCRIPT KILL')).toBe('+OK');
  });

  it('reaches any shard, while the others serve their clients', SLOW, () => {
    const nodes = new ShardedNodes();
    nodes.reshard(2);
    nodes.areSlow = true;
    const caller = begin(nodes, 'n1', ENDLESS, 7_000, `{${MOVES}}`);
    const operator = nodes.client('n2', SET_THRESHOLD);
    const lines = [`GET {${MOVES}}`, `INCR {${STAYS}}`, 'SCRIPT KILL', `GET {${MOVES}}`];
    expect(lines.map(line => operator.call(line))).toEqual([BUSY, ':1', '+OK', '$-1']);
    expect(replyOf(nodes, caller)).toMatch(KILLED);
  });

  it.each([1, 3])('ends the script after a restart of all %d nodes', SLOW, count => {
    const nodes = new ScriptNodes(ON_DISK, count);
    begin(nodes, 'n1', ENDLESS);
    nodes.restart(...nodes.nodes.keys());
    nodes.advance(1_000);
    expect(call(nodes, 'n1', 'SCRIPT KILL')).toBe('+OK');
    expect(nodes.client('n1').call('INCR n')).toBe(':1');
    nodes.expectEqualReplicas();
  });

  it('survives the loss of the leader', SLOW, () => {
    const nodes = new ScriptNodes();
    const [leader, first, second] = nodes.voters;
    const caller = begin(nodes, first, ENDLESS);
    nodes.disconnect(leader);
    expect(call(nodes, second, 'SCRIPT KILL')).toBe('+OK');
    expect(replyOf(nodes, caller)).toMatch(KILLED);
    nodes.connect(leader);
    nodes.expectEqualReplicas();
  });

  it('fails without a majority, as do other commands', SLOW, () => {
    const nodes = new ScriptNodes();
    const caller = begin(nodes, 'n1', ENDLESS);
    nodes.disconnect('n1');
    expect(call(nodes, 'n1', 'SCRIPT KILL')).toMatch(/^-UNAVAILABLE/);
    expect(replyOf(nodes, caller)).toMatch(/^-INDETERMINATE/);
    expect(call(nodes, 'n1', 'GET k')).toMatch(/^-UNAVAILABLE/);
  });
});

it('With a busy-reply-threshold of 0, other commands wait, and a script can be killed at once', () => {
  const nodes = new ScriptNodes(POLICY, 1);
  const reader = nodes.client('n1', 'CONFIG SET lua-time-limit 0');
  begin(nodes, 'n1', ENDLESS, 100);
  reader.send('GET k');
  expect(nodes.client('n1').call('SCRIPT KILL')).toBe('+OK');
  expect(replyOf(nodes, reader)).toBe('$-1');
});

it('FUNCTION STATS shows a running function through every node', SLOW, () => {
  const nodes = new ScriptNodes(POLICY, 4);
  const caller = nodes.client('n1');
  caller.call(`FUNCTION LOAD "#!lua name=l\\nredis.register_function('f', function(KEYS) ${ENDLESS} end)"`);
  caller.send('FCALL f 1 n');
  nodes.advance(2_000);
  const running =
    /running_script \*6 \$4 name \$1 f \$7 command \*4 \$5 FCALL \$1 f \$1 1 \$1 n \$11 duration_ms :\d{4} .* functions_count :1$/;
  for (const name of nodes.nodes.keys()) expect(nodes.client(name).call('FUNCTION STATS')).toMatch(running);
  expect(call(nodes, 'n2', 'FUNCTION KILL')).toBe('+OK');
  expect(nodes.client('n2').call('FUNCTION STATS')).toContain('running_script $-1');
});

describe('A script that has written', () => {
  it('is unkillable but for COTERIE KILLSCRIPT, and a replay stops at the same write', SLOW, () => {
    const nodes = new ScriptNodes(ON_DISK);
    const [leader, follower, replaying] = nodes.voters;
    const caller = begin(nodes, leader, ENDLESS_WRITER);
    const operator = nodes.client(follower);
    expect(operator.call('SCRIPT KILL')).toMatch(
      /^-UNKILLABLE Sorry the script already executed .* COTERIE KILLSCRIPT/,
    );
    nodes.restart(replaying);
    expect(operator.call('COTERIE KILLSCRIPT')).toBe('+OK');
    expect(replyOf(nodes, caller)).toMatch(KILLED);
    expect(operator.call('GET n')).toMatch(/^\$3 /);
    nodes.expectEqualReplicas();
  });

  it.each([POLICY, ON_DISK])(
    'gives way to a snapshot on a voter that has missed its grants: $durability',
    SLOW,
    policy => {
      const nodes = new ScriptNodes(policy);
      const [leader, , cutOff] = nodes.voters;
      const caller = begin(nodes, leader, LONG_WRITER, 1_500);
      nodes.disconnect(cutOff);
      expect(replyOf(nodes, caller)).toBe(':1');
      nodes.write(leader, 30);
      expect(groupOf(nodes, cutOff, 0).applier.script?.awaited).toBeDefined();
      nodes.connect(cutOff);
      nodes.expectEqualReplicas();
      if (policy === ON_DISK) nodes.restart(cutOff);
      nodes.expectEqualReplicas();
    },
  );

  it('ends even if its grants need a voter that must first get a snapshot', SLOW, () => {
    const nodes = new ScriptNodes();
    const [leader, lost, lagging] = nodes.voters;
    nodes.disconnect(lagging);
    nodes.write(leader, 30);
    const caller = begin(nodes, leader, LONG_WRITER, 1_500);
    nodes.stop(lost);
    nodes.connect(lagging);
    expect(replyOf(nodes, caller)).toBe(':1');
    nodes.expectEqualReplicas();
    expect(nodes.client(lagging).call('GET n')).toBe('$3 300');
  });

  it.each([
    ['restarts', 0],
    ['is cut off for over a minute', 90_000],
  ])('ends even if that voter %s in the middle of the snapshot', SLOW, (_, awayMs) => {
    const nodes = new ScriptNodes(ON_DISK);
    const [leader, lost, lagging] = nodes.voters;
    nodes.disconnect(lagging);
    nodes.client(leader, 'SETRANGE large 20000000 x');
    nodes.write(leader, 30);
    begin(nodes, leader, LONG_WRITER, 1_500);
    nodes.stop(lost);
    nodes.connect(lagging);
    let chunks = 0;
    const { lost: isLost } = nodes;
    nodes.lost = ({ to, bytes }) => to === lagging && bytes.length > 100_000 && ++chunks > 10;
    nodes.advance(5_000);
    expect(groupOf(nodes, lagging, 0).hasDiscardedKeys).toBe(true);
    nodes.disconnect(lagging);
    nodes.advance(awayMs);
    if (awayMs === 0) nodes.restart(lagging);
    else nodes.connect(lagging);
    nodes.lost = isLost;
    nodes.advance(25_000);
    nodes.expectEqualReplicas();
    expect(nodes.client(lagging).call('GET n')).toBe('$3 300');
  });

  it('shares a reserved snapshot with the scripts after it, which is given up when they end', () => {
    const nodes = new ScriptNodes();
    const [leader, , lagging] = nodes.voters;
    nodes.disconnect(lagging);
    nodes.write(leader, 30);
    nodes.advance(1_000);
    const ended = vi.spyOn(SnapshotEncoder.prototype, 'end');
    const client = nodes.client(leader);
    for (let i = 0; i < 30; i++) expect(client.call(`EVAL "return redis.call('INCR', 'n')" 0`)).toBe(`:${i + 1}`);
    const replaced = ended.mock.calls.length;
    nodes.advance(2_000);
    // The log is compacted every ten entries, on each of two voters.
    expect(replaced).toBeLessThan(10);
    expect(ended.mock.calls.length).toBeGreaterThan(replaced);
  });

  it('leaves nothing on the disk of a voter whose member is dropped meanwhile', SLOW, () => {
    const nodes = new ScriptNodes(ON_DISK);
    const [leader, , dropped] = nodes.voters;
    const caller = begin(nodes, leader, `${LONG_WRITER.replace('return 1', '')} return redis.call('DEL', 'n')`, 1_500);
    nodes.disconnect(dropped);
    expect(replyOf(nodes, caller)).toBe(':1');
    groupOf(nodes, dropped, 0).lifeCycle.dropMember();
    groupOf(nodes, dropped, 0).bootstrap([groupOf(nodes, dropped, 0).id]);
    nodes.advance(1_000);
    nodes.kill(dropped);
    nodes.start(dropped);
    nodes.advance(1_000);
    expect(groupOf(nodes, dropped, 0).machine.databases.keyCount).toBe(0);
  });
});

it.each([
  ['kills a script that has not written', ENDLESS, '$-1'],
  ['finishes a script that has written', LONG_WRITER, '$3 300'],
])('COTERIE GROUPS BOOTSTRAP %s', SLOW, (_, script, count) => {
  const nodes = new ScriptNodes();
  const [survivor, ...lost] = nodes.voters;
  begin(nodes, survivor, script, 1_500);
  nodes.disconnect(survivor);
  for (const name of lost) nodes.kill(name);
  nodes.advance(20_000);
  expect(call(nodes, survivor, 'COTERIE GROUPS BOOTSTRAP 0 FORCE')).toBe('+OK');
  expect(call(nodes, survivor, 'GET n')).toBe(count);
});

describe('A recovery with an endless script that has written', SLOW, () => {
  function recovering(policy: KeyspacePolicy) {
    const nodes = new ScriptNodes(policy);
    const [survivor, ...lost] = nodes.voters;
    nodes.client(survivor, 'SET k v');
    begin(nodes, survivor, ENDLESS_WRITER, 1_500);
    for (const name of lost) nodes.disconnect(name);
    for (const name of lost) nodes.drives.delete(name);
    nodes.restart(...lost);
    nodes.advance(10_000);
    expect(call(nodes, lost[0], 'COTERIE GROUPS BOOTSTRAP 0')).toMatch(/^-INDETERMINATE .* COTERIE KILLSCRIPT/);
    return { nodes, survivor, other: lost[0] };
  }

  it('leaves the node responsive, admits no second recovery, and ends with COTERIE KILLSCRIPT', SLOW, () => {
    const { nodes, survivor, other } = recovering(POLICY);
    const advice = new RegExp(`^-UNAVAILABLE ${survivor} starts the new group .* COTERIE KILLSCRIPT`);
    expect(call(nodes, survivor, 'GET k')).toMatch(advice);
    expect(call(nodes, other, 'COTERIE GROUPS BOOTSTRAP 0 FORCE')).toMatch(advice);
    expect(call(nodes, survivor, 'COTERIE KILLSCRIPT')).toBe('+OK');
    nodes.expectEqualReplicas();
    expect(call(nodes, other, 'GET k')).toBe('$1 v');
  });

  it('can be repeated after a restart', SLOW, () => {
    const { nodes, survivor, other } = recovering(ON_DISK);
    nodes.restart(survivor);
    nodes.advance(5_000);
    expect(call(nodes, survivor, 'COTERIE GROUPS BOOTSTRAP 0')).toMatch(/^-INDETERMINATE/);
    expect(call(nodes, survivor, 'COTERIE KILLSCRIPT')).toBe('+OK');
    nodes.expectEqualReplicas();
    expect(call(nodes, other, 'GET k')).toBe('$1 v');
  });

  it('does not block a voter that sets its replica aside', SLOW, () => {
    const nodes = new ScriptNodes(ON_DISK);
    const [leader, lost, behind] = nodes.voters;
    nodes.disconnect(behind);
    begin(nodes, leader, ENDLESS_WRITER, 1_500);
    nodes.disconnect(leader);
    nodes.stop(lost);
    nodes.advance(10_000);
    expect(call(nodes, behind, 'COTERIE GROUPS BOOTSTRAP 0 FORCE')).toBe('+OK');
    nodes.connect(leader);
    nodes.advance(5_000);
    expect([call(nodes, leader, 'SET k v'), groupOf(nodes, leader, 0).lifeCycle.isSettingAside]).toEqual(['+OK', true]);
    expect(call(nodes, leader, 'COTERIE KILLSCRIPT')).toBe('+OK');
    nodes.advance(5_000);
    expect(groupOf(nodes, leader, 0).isVoter).toBe(true);
  });
});
