import { expect, it } from 'vitest';
import type { StrongRequest } from '../../src/engine-host/strong-request.ts';
import { errorReply } from '../../src/protocol/resp/encoded-reply.ts';
import { DEFINE_INDEX } from '../../src/search/shard-operations.ts';
import { ScriptSharing } from '../../src/strong/keyspace/shards/script-sharing.ts';
import { Admission } from '../../src/strong/shard/requests/admission.ts';
import { MOVES, ShardedNodes } from '../strong/shards/sharded-nodes.ts';
import { plant } from '../support/plant.ts';

const CREATE = 'FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC';
const documents = (prefix: string): string[] => Array.from({ length: 20 }, (_, i) => `HSET ${prefix}${i} n ${i}`);

/** Runs a command in the root shard only, as if its node had died before it could copy the catalog. */
function interrupt(nodes: ShardedNodes, line: string): void {
  const { shareChange } = ScriptSharing.prototype;
  let isInterrupted = true;
  plant(ScriptSharing.prototype, 'tick', { value: () => {} });
  plant(ScriptSharing.prototype, 'shareChange', {
    value(done: Parameters<typeof shareChange>[0]) {
      if (isInterrupted) done('interrupted');
      else shareChange.call(this, done);
    },
  });
  expect(nodes.client('n1').call(line)).toMatch(/^-INDETERMINATE/);
  isInterrupted = false;
}

it('a JSON document that moves in several chunks is indexed once it is complete', () => {
  const nodes = new ShardedNodes({}, 1);
  const client = nodes.client('n1', 'FT.CREATE i ON JSON SCHEMA $[-1] AS n NUMERIC', `JSON.SET ${MOVES} $ []`);
  for (let i = 0; i < 30; i++) client.call(`JSON.ARRAPPEND ${MOVES} $ '"${'x'.repeat(50_000)}"' ${i}`);
  nodes.reshard(2);
  expect(client.ask('FT.SEARCH i "@n:[29 29]" NOCONTENT')).toEqual([1, MOVES]);
});

it('FT.DROPINDEX DD deletes nothing once a flush has dropped the index', () => {
  const client = new ShardedNodes({ shards: 3 }, 1).client('n1', CREATE, 'FLUSHDB', ...documents('d:'));
  expect(client.pipeline(['FT.DROPINDEX i DD', 'DBSIZE'])).toBe('-Unknown Index name :20');
});

it('FT.DROPINDEX DD resolves an alias once for all shards', () => {
  const nodes = new ShardedNodes({ shards: 3 }, 1);
  const client = nodes.client('n1', CREATE, 'FT.CREATE j PREFIX 1 e: SCHEMA n TAG', 'FT.ALIASADD a i');
  client.pipeline([...documents('d:'), ...documents('e:')]);
  interrupt(nodes, 'FT.ALIASUPDATE a j');
  expect(client.pipeline(['FT.DROPINDEX a DD', 'DBSIZE', 'FT.SEARCH i * LIMIT 0 0'])).toBe('+OK :20 *1 :20');
});

it('an index that is reported to exist can be searched', () => {
  const nodes = new ShardedNodes({ shards: 3 }, 1);
  interrupt(nodes, CREATE);
  expect(nodes.client('n1').pipeline([CREATE, 'FT.SEARCH i *'])).toBe('-Index already exists *1 :0');
});

it('FT.DROPINDEX DD does not claim to have had no effect once it has deleted documents', () => {
  const client = new ShardedNodes({}, 1).client('n1', CREATE, ...documents('d:'));
  plant(Admission.prototype, 'admit', {
    value: ({ commands }: StrongRequest) =>
      String(commands[0]![0]) === DEFINE_INDEX ? errorReply('UNAVAILABLE no leader') : undefined,
  });
  expect(client.pipeline(['FT.DROPINDEX i DD', 'DBSIZE'])).toMatch(/^-INDETERMINATE .*no leader :0$/);
});

it('a single node with a full disk keeps searching while documents and fields expire', () => {
  const nodes = new ShardedNodes({ durability: 'sync' }, 1);
  const client = nodes.client('n1', CREATE, ...documents('d:'), 'HSET d:1 other 1');
  const count = () => client.pipeline(['FT.SEARCH i * LIMIT 0 0', 'FT.SEARCH i "@n:[0 99]" LIMIT 0 0']);
  client.pipeline(['EXPIRE d:0 5', 'HEXPIRE d:1 5 FIELDS 1 n']);
  for (const isFull of [true, false]) {
    nodes.drives.get('n1')!.isFull = isFull;
    nodes.advance(10_000);
    expect(count()).toBe('*1 :19 *1 :18');
  }
});
