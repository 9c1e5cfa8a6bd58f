import { expect, it } from 'vitest';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { StrongClient, threeStrong } from '../../strong/strong-nodes.ts';
import { client, Nodes } from '../test-nodes.ts';

/** The fields of a section of `INFO`. */
function fieldsIn(info: string): Readonly<Record<string, string>> {
  return Object.fromEntries(Array.from(info.matchAll(/^(\w+):(.*)\r$/gm), ([, name, value]) => [name, value]));
}

it("INFO counts this node's blocked clients, and those among them that have a timeout", () => {
  const nodes = threeStrong();
  for (const [node, command] of [
    ['n1', 'BLPOP jobs 0'],
    ['n1', 'BLPOP jobs 60'],
    ['n1', 'PING'],
    ['n2', 'BLPOP jobs 0'],
  ] as const)
    new StrongClient(nodes, node).call(command);
  const asking = new StrongClient(nodes, 'n1');
  const counts = () => {
    const { connected_clients, blocked_clients, clients_in_timeout_table } = fieldsIn(asking.call('INFO clients'));
    return [connected_clients, blocked_clients, clients_in_timeout_table];
  };
  expect(counts()).toEqual(['4', '2', '1']);
  asking.call('RPUSH jobs 1 2 3');
  expect(counts()).toEqual(['4', '0', '0']);
});

it("INFO shows the node's peak memory, even if nothing queried it at that time", () => {
  const nodes = new Nodes();
  const node = nodes.add('n1', { alone: true, expectNodes: 1 });
  const { execute, output } = client(node);
  const memory = () => {
    execute('INFO memory');
    return fieldsIn(output());
  };
  nodes.advance(1_000);
  const before = Number(memory()['used_memory']);
  const large = { id: 2, address: 'c:2', localAddress: 'n:1', queuedBytes: 1_000_000, unreadBytes: 0 };
  node.openSession(large, () => {});
  nodes.advance(1_000);
  node.clients.close(2);
  expect(memory()).toMatchObject({ used_memory: `${before}`, used_memory_peak: `${before + 1_000_000}` });
});

it('INFO shows how long the last BGSAVE took', () => {
  const nodes = new Nodes();
  const keyspaces = [{ ...EVENTUAL, durability: 'batched' as const }];
  const { execute, output } = client(nodes.add('n1', { alone: true, expectNodes: 1, keyspaces }));
  nodes.advance(1_000);
  const lastSave = () => {
    output();
    execute('INFO persistence');
    return fieldsIn(output())['rdb_last_bgsave_time_sec'];
  };
  expect(lastSave()).toBe('-1');
  execute('BGSAVE');
  nodes.advance(100);
  expect(lastSave()).toBe('0');
});
