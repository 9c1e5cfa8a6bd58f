import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { ReplyEnds } from '../../../src/strong/machine/requests/run-reply.ts';
import { SlotGuard } from '../../../src/strong/machine/shards/slot-guard.ts';
import { StateMachine } from '../../../src/strong/machine/state-machine.ts';
import type { Client } from '../../node/linked-nodes.ts';
import { plant } from '../../support/plant.ts';
import { ShardedNodes } from '../shards/sharded-nodes.ts';

function cluster(...options: ConstructorParameters<typeof ShardedNodes>): ShardedNodes {
  const nodes = new ShardedNodes(...options);
  nodes.defersSoon = true;
  return nodes;
}

/** Each client sends its pipeline in the same event-loop iteration. @returns the replies of each. */
function together(
  nodes: ShardedNodes,
  clients: readonly Client[],
  pipelines: readonly (readonly string[])[],
): string[] {
  for (const [i, lines] of pipelines.entries()) expect(clients[i]!.sendTogether(lines)).toBe(lines.length);
  nodes.advance(300);
  return pipelines.map((_, i) => clients[i]!.received());
}

const connect = (nodes: ShardedNodes, count: number): Client[] =>
  Array.from({ length: count }, () => nodes.client('n1'));

/** @returns a function that gives the number of commands in each request, for each entry that has had replies. */
function watchEntries(): () => number[][] {
  const { mock } = vi.spyOn(StateMachine.prototype, 'apply');
  return () =>
    mock.calls
      .filter(([, wantsReplies]) => wantsReplies)
      .map(([{ requests }]) => requests.map(({ commands }) => commands.length));
}

function expectEqualReplicas(nodes: ShardedNodes): void {
  const digests = [...nodes.nodes.keys()].map(name => nodes.keyspaceOf(name).group.machine.replica.header.digest);
  expect(new Set(digests).size).toBe(1);
}

const LINE = fc.constantFrom(
  ...['SET # 1', 'SET # x', 'SET # y GET', 'INCR #', 'GET #', 'DEL #', 'RPUSH # e', 'LPOP # 2', 'HSET # f v'],
  ...['HGETALL #', 'GETDEL #', 'ZINCRBY # 1.5 m', 'PING', `EVAL "return redis.call('publish', 'c', 'm')" 1 #`],
);
const SETUP = fc.constantFrom('PING', 'PING', 'PING', 'SELECT 1', 'HELLO 3');
const CONNECTIONS = fc.array(fc.tuple(SETUP, fc.array(LINE, { minLength: 1, maxLength: 4 })), {
  minLength: 2,
  maxLength: 6,
});

/** Each connection has a key of its own, so the order among them does not matter. */
async function compareWithLoneConnections(nodes: ShardedNodes): Promise<void> {
  const property = fc.property(CONNECTIONS, connections => {
    const clients = connections.map(([setup]) => nodes.client('n1', setup));
    const pipelines = connections.map(([, lines], i) => lines.map(line => line.replace('#', `k${i}`)));
    const outcomeOf = (send: () => readonly string[]) => {
      const operator = nodes.client('n1', 'FLUSHALL', 'CONFIG RESETSTAT');
      const replies = send();
      const counts = operator.call('INFO commandstats errorstats').match(/\w+:(?:calls|count)=\d+|_calls=\d+/g);
      return { replies, counts, keys: operator.call('INFO keyspace').match(/db\d+:keys=\d+/g) };
    };
    const expected = outcomeOf(() => pipelines.map((lines, i) => clients[i]!.pipeline(lines)));
    expect(outcomeOf(() => together(nodes, clients, pipelines))).toEqual(expected);
  });
  await fc.assert(property, { numRuns: 20, endOnFailure: true });
}

describe('The writes of several connections', () => {
  it('have the replies and statistics that each connection would get alone', async () => {
    const nodes = cluster();
    await compareWithLoneConnections(nodes);
    expectEqualReplicas(nodes);
  });

  it('unless the replies are divided in the wrong places', async () => {
    const { beginRequest } = ReplyEnds.prototype;
    const value: typeof beginRequest = function (this: ReplyEnds, request) {
      beginRequest.call(
        this,
        request.parts === undefined ? request : { ...request, parts: request.parts.toReversed() },
      );
    };
    plant(ReplyEnds.prototype, 'beginRequest', { value });
    await expect(compareWithLoneConnections(cluster({}, 1))).rejects.toThrow('Property failed');
  });

  it('are one run, up to a request that differs', () => {
    const nodes = cluster();
    const clients = [...connect(nodes, 4), nodes.client('n1', 'SELECT 1')];
    const entries = watchEntries();
    const replies = together(nodes, clients, [['INCR n'], ['INCR n', 'INCR n'], ['DEL a b'], ['INCR n'], ['INCR n']]);
    expect(replies).toEqual([':1', ':2 :3', ':0', ':4', ':1']);
    expect(entries()).toEqual([[3, 1, 1, 1]]);
  });

  it('pick different random members, and the same on all replicas', () => {
    const nodes = cluster();
    nodes.client('n1', `SADD s ${Array.from({ length: 40 }, (_, i) => i).join(' ')}`);
    expect(new Set(together(nodes, connect(nodes, 8), new Array(8).fill(['SPOP s']))).size).toBe(8);
    expect(nodes.sortedReplies(0, 'SMEMBERS s')).toHaveLength(1);
  });

  it('run once each if their entry ends in the middle of a connection', () => {
    const nodes = cluster();
    nodes.client('n1', `SETRANGE large ${8 << 20} x`);
    const clients = connect(nodes, 4);
    const entries = watchEntries();
    // The entry is charged for the reply that the string would give.
    const pipelines = clients.map((_, i) => [1, 2, 3].flatMap(() => [`INCR n${i}`, 'HGETALL large']));
    const replies = together(nodes, clients, pipelines);
    expect(replies.map(text => text.replaceAll(/ -WRONGTYPE [a-zA-Z ]*value/g, ''))).toEqual(
      clients.map(() => ':1 :2 :3'),
    );
    expect(entries().slice(0, 2)).toEqual([[24], new Array(8).fill(1)]);
    expectEqualReplicas(nodes);
  });

  it('are retried one by one if the shard turns their run away', () => {
    const nodes = cluster({}, 1);
    const clients = connect(nodes, 3);
    const { admits } = SlotGuard.prototype;
    const value: typeof admits = function (this: SlotGuard, request) {
      return admits.call(this, request) && !request.commands.some(args => String(args[1]) === 'moving');
    };
    plant(SlotGuard.prototype, 'admits', { value });
    expect(together(nodes, clients, [['INCR a'], ['INCR moving'], ['INCR b', 'INCR b']])).toEqual([':1', '', ':1 :2']);
  });
});
