// @module-tag slow
import { describe, it } from 'vitest';
import { ForwardedCommands } from '../../src/raft/forwarded-commands.ts';
import { Leader } from '../../src/raft/leader.ts';
import { Lease } from '../../src/raft/lease.ts';
import { LeaseGrants } from '../../src/raft/lease-grants.ts';
import { Raft } from '../../src/raft/raft.ts';
import { ReadIndex } from '../../src/raft/read-index.ts';
import { Replication } from '../../src/raft/replication.ts';
import { NO_FAULTS } from '../../src/sim/faults/fault-kinds.ts';
import { LOCAL_READS } from '../../src/sim/strong/simulate-strong.ts';
import { REPLICAS_DIFFER } from '../../src/strong/member/state-digests.ts';
import { PendingWrites } from '../../src/strong/shard/pending-writes.ts';
import { Databases } from '../../src/types/dataset/databases.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting-strong.ts';

/** Bugs of the log on disk, such as an unpersisted vote, are in `test/cluster/ring-changes/planted-logs.test.ts`. */
/** With strings only, a read more often races with a write that it could miss. */
const STRINGS = { onlyStrings: true, keys: 5 };

describe('the simulator catches, in strong keyspaces,', () => {
  it('a read that a deposed leader answers', () => {
    const { takeConfirmed } = ReadIndex.prototype;
    const hasty: typeof takeConfirmed = function (this: ReadIndex, configuration) {
      for (const voter of configuration.voters) this.acknowledge(voter, this.lastRound);
      return takeConfirmed.call(this, configuration);
    };
    plant(ReadIndex.prototype, 'takeConfirmed', { value: hasty });
    plant(Replication.prototype, 'checkQuorum', { value: () => true });
    expectCaught(4, { ...STRINGS, faults: { ...NO_FAULTS, partition: 60 } });
  });

  it("a read before the leader's first own commit", () => {
    plant(Leader.prototype, 'hasCommittedOwnTerm', { get: () => true });
    const faults = { ...NO_FAULTS, loss: 0.05, reordering: 0.3 };
    expectCaught(7, { ...STRINGS, db: 9, nodes: 3, clients: 12, readers: 8, transferEveryMs: 300, faults });
  });

  it('a command that is applied twice after a retry', () => {
    plant(ForwardedCommands.prototype, 'outcomeOf', { value: () => undefined });
    expectCaught(1, STRINGS);
  });

  it.each([
    ['snapshot', 3, 2],
    ['disk', 9, 1],
  ] as const)('a SWAPDB that a %s forgets', (_, db, seed) => {
    const { restore } = Databases.prototype;
    const unswapped: typeof restore = function (this: Databases, placements) {
      restore.call(
        this,
        placements.map((placement, dbIndex) => ({ ...placement, dbIndex })),
      );
    };
    plant(Databases.prototype, 'restore', { value: unswapped });
    expectCaught(seed, { ...STRINGS, db, databases: 3, faults: { ...NO_FAULTS, crash: 20 } });
  });

  it('a snapshot that is newer than its index', () => {
    const { snapshotMeta } = Raft.prototype;
    const older: typeof snapshotMeta = function (this: Raft, index = this.log.applied) {
      return snapshotMeta.call(this, Math.max(this.log.snapshot.index, index - 3));
    };
    plant(Raft.prototype, 'snapshotMeta', { value: older });
    expectCaught(5, STRINGS, 'failed', REPLICAS_DIFFER);
  });
});

/** `test/raft/planted-leases.test.ts` has a bug for each rule of the lease itself. */
describe('the simulator catches, with reads: local,', () => {
  const READING = { ...LOCAL_READS, ...STRINGS, durationMs: 6_000 };
  type Arguments = Parameters<PendingWrites['timeFor']>;

  it('a lease that never ends', () => {
    plant(Lease.prototype, 'read', {
      value(this: Lease): boolean {
        return this.remainingMs > Number.NEGATIVE_INFINITY;
      },
    });
    expectCaught(6, { ...READING, faults: { ...NO_FAULTS, partition: 60 } });
  });

  it('a commit that does not wait for the holders', () => {
    plant(LeaseGrants.prototype, 'holders', { get: () => [] });
    expectCaught(1, { ...READING, faults: { ...NO_FAULTS, delay: 0.01 } });
  });

  it('a read that overtakes a write of its key', () => {
    plant(PendingWrites.prototype, 'timeFor', { value: (...[, , , , time]: Arguments) => time.ms });
    expectCaught(7, { ...READING, faults: { ...NO_FAULTS, delay: 0.01 } });
  });
});
