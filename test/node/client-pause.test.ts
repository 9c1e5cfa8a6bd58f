import { describe, expect, it } from 'vitest';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { STRONG } from '../strong/strong-nodes.ts';
import { LinkedNodes } from './linked-nodes.ts';
import { SYNC } from './nodes-with-disks.ts';
import { client, three } from './test-nodes.ts';

function twoClients() {
  const nodes = three();
  const node = nodes.nodes.get('n1')!;
  return { nodes, admin: client(node, 1), other: client(node, 2) };
}

describe('CLIENT PAUSE', () => {
  it('holds the commands of all clients of its node until its timeout', () => {
    const { nodes, admin, other } = twoClients();
    expect(admin.execute('CLIENT PAUSE 1000')).toBe(true);
    expect([other.execute('PING'), admin.execute('CLIENT UNPAUSE')]).toEqual([false, false]);
    expect(client(nodes.nodes.get('n2')!).execute('PING')).toBe(true);
    nodes.advance(900);
    expect(other.execute('PING')).toBe(false);
    const before = other.progress();
    nodes.advance(200);
    expect(other.progress()).toBeGreaterThan(before);
    expect(other.execute('PING')).toBe(true);
  });

  it('holds only what may change something if it is for writes, until UNPAUSE', () => {
    const { nodes, admin, other } = twoClients();
    other.execute('MULTI');
    other.execute('SET k v');
    admin.execute('CLIENT PAUSE 100000 write');
    expect(other.execute('EXEC')).toBe(false);
    const writes = ['SET k v', 'DEL k', 'FLUSHDB', 'PUBLISH a b'];
    const reads = ['GET k', 'MULTI', 'GET other', 'EXEC'];
    expect(writes.map(admin.execute)).toEqual([false, false, false, false]);
    expect(reads.map(admin.execute)).toEqual([true, true, true, true]);
    nodes.advance(100);
    expect(admin.execute('CLIENT UNPAUSE')).toBe(true);
    expect([admin.execute('SET k w'), other.execute('EXEC')]).toEqual([true, true]);
  });

  it.each([EVENTUAL, STRONG])('stops the removal of expired keys in a keyspace with the policy $policy', policy => {
    const nodes = three({ keyspaces: [policy], defaultKeyspace: policy.db });
    const { execute, output } = client(nodes.nodes.get('n1')!);
    const stored = (): number => nodes.nodes.get('n1')!.server.keyspaces()[0]!.keys;
    execute('SET k v PX 500');
    for (const node of nodes.nodes.values()) client(node, 2).execute('CLIENT PAUSE 3000 WRITE');
    nodes.advance(2_000);
    execute('GET k');
    nodes.advance(100);
    expect([stored(), output()]).toEqual([1, '+OK\r\n$-1\r\n']);
    nodes.advance(2_000);
    expect(stored()).toBe(0);
  });

  it('is not cut short by a later one', () => {
    const { nodes, admin, other } = twoClients();
    admin.execute('CLIENT PAUSE 1000 WRITE');
    admin.execute('CLIENT PAUSE 10 ALL');
    nodes.advance(500);
    expect(other.execute('PING')).toBe(false);
    nodes.advance(600);
    expect(other.execute('PING')).toBe(true);
  });
});

it('DEBUG SLEEP stalls all clients of its node for the given time, if fault commands are allowed', () => {
  const nodes = three({ faultCommands: true });
  const [admin, other] = [1, 2].map(id => client(nodes.nodes.get('n1')!, id));
  admin!.execute('DEBUG SLEEP 0.5');
  expect([other!.execute('PING'), admin!.output()]).toEqual([false, '']);
  nodes.advance(600);
  expect([other!.execute('PING'), admin!.output()]).toEqual([true, '+OK\r\n']);
  admin!.execute('DEBUG SLEEP x');
  expect(admin!.output()).toBe('-ERR the seconds must be a number from 0 to 86400\r\n');
  const { execute, output } = client(three({ faultCommands: false }).nodes.get('n1')!);
  execute('DEBUG SLEEP 1');
  expect(output()).toMatch(/^-ERR fault commands are disabled/);
});

it('WAIT returns a lower bound on the other nodes that hold every write of the connection', () => {
  const { nodes, admin } = twoClients();
  const wait = (line: string): string => {
    admin.execute(line);
    nodes.advance(100);
    admin.output();
    admin.execute('WAIT 2 100');
    return admin.output();
  };
  admin.execute('SELECT 1');
  expect(wait('SET k v')).toBe(':1\r\n');
  expect(wait('COTERIE CONSISTENCY WRITE ALL')).toBe(':1\r\n');
  admin.execute('SELECT 0');
  expect(wait('SET k v')).toBe(':0\r\n');
});

it('WAIT claims no copies in a mirror keyspace, where one node acknowledges whatever W is', () => {
  const mirror = { ...EVENTUAL, db: 2, name: 'mirror', policy: 'mirror', replicas: 'all' } as const;
  const nodes = three({ keyspaces: [mirror], defaultKeyspace: 2 });
  const { execute, output } = client(nodes.nodes.get('n1')!);
  for (const line of ['COTERIE CONSISTENCY WRITE ALL', 'SET k v', 'WAIT 2 100']) execute(line);
  expect(output()).toBe('+OK\r\n+OK\r\n:0\r\n');
});

it('A node that starts checks no permission before it has loaded its users', () => {
  const nodes = new LinkedNodes({ keyspaces: [SYNC] }, 'user default on nopass ~app:* +@all', 1);
  expect(nodes.client('n1').call('ACL SETUSER default ~*')).toBe('+OK');
  nodes.advance(1_000);
  nodes.kill('n1');
  nodes.start('n1');
  const early = nodes.client('n1');
  expect(early.send('GET k')).toBe(false);
  nodes.advance(1_000);
  expect(early.ask('GET k')).toBe(null);
});
