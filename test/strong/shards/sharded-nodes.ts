import { expect } from 'vitest';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import type { NodeOptions } from '../../../src/node/options/node-options.ts';
import { hashTagOf, SLOT_COUNT } from '../../../src/protocol/redis/slots.ts';
import type { StrongKeyspace } from '../../../src/strong/keyspace/strong-keyspace.ts';
import { CrdtNodes } from '../../records/crdt/crdt-nodes.ts';
import { STRONG } from '../strong-nodes.ts';

/** Hash tags of the slot that moves first, and of one that stays in the root shard. */
export const [MOVES, STAYS] = [hashTagOf(0), hashTagOf(SLOT_COUNT - 1)];

/** Nodes whose databases 0 to 15 are one strong keyspace. */
export class ShardedNodes extends CrdtNodes {
  constructor(policy: Partial<KeyspacePolicy> = {}, count = 3, options: Partial<NodeOptions> = {}) {
    super(count, { keyspaces: [{ ...STRONG, db: 0, lastDb: 15, ...policy }], ...options });
    if (policy.shards !== undefined) this.awaitShards(policy.shards);
  }

  keyspaceOf(name: string): StrongKeyspace {
    return this.nodes.get(name)!.cluster!.databases.get(0) as StrongKeyspace;
  }

  beginReshard(count: number): void {
    expect(this.client([...this.nodes.keys()][0]!).call(`COTERIE RESHARD 0 ${count}`)).toBe('+OK');
  }

  reshard(count: number, meanwhile?: () => void): void {
    this.beginReshard(count);
    this.awaitShards(count, meanwhile);
  }

  awaitShards(count: number, meanwhile = (): void => {}): void {
    this.advanceUntil(() => {
      meanwhile();
      return [...this.nodes.keys()].every(name => {
        const { wanted, shards, slotsToMove } = this.keyspaceOf(name).commands.describeShards();
        return wanted === count && shards.length === count && slotsToMove === 0;
      });
    });
  }
}
