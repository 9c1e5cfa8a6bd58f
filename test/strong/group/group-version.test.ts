import { describe, expect, it } from 'vitest';
import { knownCommand } from '../../../src/commands/execution/command-lookup.ts';
import { type LogVersion, NEWEST_VERSION } from '../../../src/protocol/redis/log-version.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { asRelease080, Nodes } from '../../node/test-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { ShardedNodes } from '../shards/sharded-nodes.ts';
import { groupOf, STRONG, StrongClient, threeStrong } from '../strong-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];
const ON_DISK = { ...STRONG, durability: 'sync' } as const;

/** Three nodes, of which n3 still runs version 0.8.0. */
function duringUpgrade(): Nodes {
  const nodes = new Nodes({ keyspaces: [EVENTUAL, ON_DISK] });
  nodes.outdated.add('n3');
  return nodes.bootstrap(3, 5_000);
}

/** Whether a write through this node gets an entry of the newest version. */
function runsNewest(nodes: Nodes, name: string): boolean {
  expect(new StrongClient(nodes, name).call('SET k v')).toBe('+OK\r\n');
  return groupOf(nodes, name).machine.databases.shared.context.logVersion === NEWEST_VERSION;
}

/** For this test, the command counts as introduced by this log version. */
function introduce(command: string, version: number = NEWEST_VERSION): void {
  plant(knownCommand(command.split(' ').map(word => Buffer.from(word)))!.definition, 'logVersion', { value: version });
}

/** Ends the upgrade without a restart, whose elections would write to every shard. */
function upgrade(nodes: Nodes): void {
  nodes.outdated.clear();
  nodes.advance(3_000);
}

it('After a rolling upgrade, idle shards raise their versions without a write', SLOW, () => {
  const nodes = asRelease080(() => new ShardedNodes({ shards: 2, replicas: 3, durability: 'sync' }, 3));
  nodes.advance(5_000);
  const versions = () =>
    nodes
      .keyspaceOf('n1')
      .commands.describeGroups()
      .map(({ logVersion }) => logVersion);
  expect(versions()).toEqual([7, 7]);
  upgrade(nodes);
  expect(versions()).toEqual([NEWEST_VERSION, NEWEST_VERSION]);
});

describe('A new cluster', () => {
  it('reaches the newest version although a voter has stopped before the first write', () => {
    introduce('HSETEX h EX 9 FIELDS 1 f v');
    const nodes = threeStrong();
    nodes.crash('n3');
    nodes.outdated.add('n3');
    nodes.advance(3_000);
    expect(new StrongClient(nodes, 'n1').call('HSETEX h EX 9 FIELDS 1 f v')).toBe(':1\r\n');
  });
});

describe('During a rolling upgrade', () => {
  it('an entry means the same on all voters: what it means to the oldest one', SLOW, () => {
    const nodes = duringUpgrade();
    for (const name of ['n1', 'n2']) expect(runsNewest(nodes, name)).toBe(false);
    upgrade(nodes);
    for (const name of NAMES) expect(runsNewest(nodes, name)).toBe(true);
  });

  it('a transaction has no command that a voter does not know yet', () => {
    const nodes = duringUpgrade();
    introduce('ECHO PONG');
    const transact = (name: string, command: string): string => {
      const client = new StrongClient(nodes, name);
      for (const each of ['MULTI', command, 'INCR runs']) client.send(each);
      return client.call('EXEC').replace('+OK\r\n+QUEUED\r\n+QUEUED\r\n', '');
    };
    for (const name of ['n1', 'n2']) {
      expect(transact(name, 'ECHO PONG')).toMatch(/^-UNAVAILABLE a node runs a version that cannot run this/);
      expect(transact(name, 'DBSIZE')).toMatch(/^\*2\r\n:\d/);
    }
    upgrade(nodes);
    for (const name of NAMES) expect(transact(name, 'ECHO PONG')).toMatch(/^\*2\r\n\$4\r\nPONG\r\n:\d/);
  });

  it('a command that a voter does not know yet is refused, and a script does not find it', () => {
    const nodes = duringUpgrade();
    introduce('HSET h f v');
    const script = "return redis.pcall('HSET', 'h', 'field', 'value').err";
    const client = new StrongClient(nodes, 'n1');
    expect(client.call(['HSET', 'h', 'field', 'value'])).toMatch(/^-UNAVAILABLE a node runs a version that cannot/);
    expect(client.call(['EVAL', script, '0'])).toContain('Unknown Redis command called from script');
    expect(client.call(['EXISTS', 'h'])).toBe(':0\r\n');
    upgrade(nodes);
    expect(client.call(['HSET', 'h', 'field', 'value'])).toBe(':1\r\n');
  });

  it('a script is refused if its user has a rule that a voter lacks', () => {
    const client = new StrongClient(duringUpgrade(), 'n1');
    for (const line of ['ACL SETUSER u on nopass ~* +@all -coterie|deadline', 'AUTH u any']) client.call(line);
    expect(client.call(['EVAL', 'return 1', '0'])).toMatch(/^-UNAVAILABLE a node runs .* upgrade it first/);
  });

  it('a read that needs the newest version waits for it, and no later write overtakes the read', () => {
    const nodes = duringUpgrade();
    introduce('HGET h f');
    nodes.outdated.clear();
    while (nodes.nodes.get('n2')!.cluster!.version < NEWEST_VERSION) nodes.advance(10);
    const client = new StrongClient(nodes, 'n2');
    for (const command of ['HGET h f', 'HSET h f v']) client.send(command);
    nodes.advance(1_000);
    expect(client.replies()).toBe('$-1\r\n:1\r\n');
  });

  it('a transaction may have very many commands', SLOW, () => {
    const nodes = duringUpgrade();
    const client = new StrongClient(nodes, 'n1');
    client.send('MULTI');
    for (let i = 0; i < 150_000; i++) client.send('INCR n');
    client.replies();
    client.send('EXEC');
    nodes.advance(2_000);
    expect(client.replies()).toMatch(/^\*150000\r\n:1\r\n.*:150000\r\n$/s);
  });

  it('a voter that receives an entry of a later version exits with instructions', () => {
    const nodes = threeStrong();
    const group = groupOf(nodes, 'n1');
    group.versions.learn((NEWEST_VERSION + 1) as LogVersion);
    group.propose([{ protocol: 2, isRead: false, commands: [[Buffer.from('GET')]], watched: undefined }], () => {});
    expect(() => nodes.advance(1_000)).toThrow(/Cannot run a log entry of version \d: .* Start a later version of it/);
  });

  it(
    'the newest version stays when it has been used, also while a voter is unreachable and after a restart',
    SLOW,
    () => {
      const nodes = duringUpgrade();
      upgrade(nodes);
      expect(runsNewest(nodes, 'n1')).toBe(true);
      // Then the log is compacted: no entry is left that records the version.
      const client = new StrongClient(nodes, 'n1');
      for (let i = 0; i < 9; i++) expect(client.call(['SET', 'k', 'x'.repeat(1 << 20)])).toBe('+OK\r\n');
      nodes.kill('n3');
      // A node does not know the version of a peer to which it has no link.
      nodes.outdated.add('n3');
      for (const name of ['n1', 'n2']) {
        nodes.kill(name);
        nodes.add(name, { keyspaces: [EVENTUAL, ON_DISK] });
        nodes.link('n1', 'n2');
        nodes.advance(5_000);
      }
      for (const name of ['n1', 'n2']) expect(runsNewest(nodes, name)).toBe(true);
    },
  );
});
