import { expect, it } from 'vitest';
import { transactionOf } from '../../../src/commands/core/key-operation.ts';
import { knownCommand } from '../../../src/commands/execution/command-lookup.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import type { Outcome } from '../../../src/storage/operations/outcome.ts';
import { CrdtNodes } from './crdt-nodes.ts';

const KEY = Buffer.from('h');

/** The reply that an export gets for `DUMP h`, with these further arguments. */
function dump(nodes: CrdtNodes, db: number, ...paging: readonly string[]): string {
  const args = ['DUMP', 'h', ...paging].map(word => Buffer.from(word));
  const target = { db, slot: slotOf(KEY), key: KEY, need: 1, readNeed: 1 };
  let outcome: Outcome | undefined;
  const { keyed } = nodes.at('n1', db).session.connection.selected;
  keyed!.run(transactionOf({ command: knownCommand(args), args }, 2, target), { complete: each => (outcome = each) });
  return outcome?.status === 'replied' ? outcome.reply.toString('latin1') : String(outcome?.status);
}

it.for([0, 2])('a paged dump in database %i is a plain one if the key is no longer a collection', db => {
  const nodes = new CrdtNodes(1);
  const client = nodes.at('n1', db);
  client.call('HSET h f v');
  expect(dump(nodes, db, 'paged')).toMatch(/^\+n1/);
  client.call('SET h text');
  expect(dump(nodes, db, 'paged')).toBe(dump(nodes, db));
  expect(dump(nodes, db)).toContain('text');
  client.call('DEL h');
  expect(dump(nodes, db, 'paged')).toBe('$-1\r\n');
});
