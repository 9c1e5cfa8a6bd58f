// @module-tag slow
// @module-tag heavy
import { describe, test } from 'vitest';
import type { Peer } from '../../src/cluster/peers/peer.ts';
import { Placement } from '../../src/cluster/replica-placement/placement.ts';
import { applyCommand } from '../../src/cluster/ring-changes/commands.ts';
import { PlacementGroup } from '../../src/cluster/ring-changes/placement-group.ts';
import { AntiEntropy } from '../../src/dynamo/anti-entropy/anti-entropy.ts';
import { Keyspace } from '../../src/dynamo/keyspace/keyspace.ts';
import { LeaderlessEngine } from '../../src/dynamo/leaderless-engine.ts';
import { Replica } from '../../src/dynamo/replica/replica.ts';
import { NO_FAULTS, type SimulationOptions } from '../../src/sim/index.ts';
import { RecordStore } from '../../src/storage/record-store.ts';
import { isLong } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';
import { expectSound } from './seeds.ts';

/** A ring that changes all the time, and replicas that miss much of what is written. */
const CHURNING: Partial<SimulationOptions> = {
  durationMs: 40_000,
  nodes: 3,
  keyspaces: [1],
  machines: 6,
  faults: { ...NO_FAULTS, loss: 0.3, partition: 8, churn: 120 },
};

/** Enough keys that most are not rewritten before a client reads them from the new owners. */
const MANY_KEYS = 400;

/** Many writes just before the ring changes, and no fault that makes a replica catch up. */
const ONLY_CHURN: Partial<SimulationOptions> = {
  ...CHURNING,
  durationMs: 10_000,
  clients: 60,
  keys: MANY_KEYS,
  faults: { ...NO_FAULTS, churn: 120 },
};

// Bugs of the Raft core alone (an unpersisted vote, an older term's entry committed by counting replicas) are planted
// in test/raft/planted-bugs.test.ts. Accepting an old epoch does harm only together with several other faults, which
// hardly ever coincide here: test/dynamo/ring-changes.test.ts has that schedule.
describe('the simulator catches within 50 seeds', () => {
  test('a transfer that skips a slot', () => {
    const { mustTransfer } = Placement.prototype;
    const skipping: typeof mustTransfer = function (this: Placement, slot) {
      return slot % 2 === 0 && mustTransfer.call(this, slot);
    };
    plant(Placement.prototype, 'mustTransfer', { value: skipping });
    plantTransferOf(slot => slot % 2 === 0);
    plantSlowRepair();
    expectCaught(['stale-read', 'come-back', 'divergence'], { ...CHURNING, seed: 2, keys: MANY_KEYS });
  });

  test('a transfer that leaves tombstones behind', () => {
    plantTombstonesLeftBehind();
    expectCaught(['stale-read', 'come-back', 'divergence'], { ...CHURNING, seed: 23, workload: 'deletes' });
  });

  test('ownership that is passed after merging from one stale replica', () => {
    const once: Keyspace['hasTransferred'] = (_, __, { all }) => all > 0;
    plant(Keyspace.prototype, 'hasTransferred', { value: once });
    plantMergeFromStaleOwner();
    plantLostWrites();
    plantSlowRepair();
    expectCaught(['stale-read', 'come-back'], ONLY_CHURN);
  });

  test('a former owner that keeps what it has handed off', () => {
    plant(RecordStore.prototype, 'dropSlot', { value: () => 0 });
    expectCaught('misplaced', { ...CHURNING, seed: 1, workload: 'writes', faults: { ...NO_FAULTS, churn: 60 } });
  });

  test('two epochs that are decided at once, by voters that each decide alone', () => {
    const { propose } = PlacementGroup.prototype;
    const hasty: typeof propose = function (this: PlacementGroup, command, done) {
      if (this.topology !== undefined) this.decide(applyCommand(this.topology, command).topology);
      propose.call(this, command, done);
    };
    const bold = function (this: PlacementGroup): boolean {
      return this.isMember && this.topology !== undefined;
    };
    plant(PlacementGroup.prototype, 'leads', { get: bold });
    plant(PlacementGroup.prototype, 'propose', { value: hasty });
    expectCaught('two-rings', { ...CHURNING, seed: 1 }, ['not-settled']);
  });
});

/** A tombstone for an absent key is dropped, whether it arrives in a page or in the response to one. */
function plantTombstonesLeftBehind(): void {
  const { merge } = RecordStore.prototype;
  const { onPageReply } = AntiEntropy.prototype;
  const { onReplicate } = Replica.prototype;
  let isTaking = false;
  const taking: typeof onPageReply = function (this: AntiEntropy, from, reply) {
    isTaking = true;
    onPageReply.call(this, from, reply);
    isTaking = false;
  };
  const replicating: typeof onReplicate = function (this: Replica, from, message, slot) {
    isTaking = message.id === 0;
    const isTaken = onReplicate.call(this, from, message, slot);
    isTaking = false;
    return isTaken;
  };
  const leaving: typeof merge = function (this: RecordStore, slot, hash, key, record) {
    const isNew = this.find(slot, hash, key) === 0;
    return isTaking && isNew && record.value === undefined ? 'same' : merge.call(this, slot, hash, key, record);
  };
  plant(AntiEntropy.prototype, 'onPageReply', { value: taking });
  plant(Replica.prototype, 'onReplicate', { value: replicating });
  plant(RecordStore.prototype, 'merge', { value: leaving });
}

test('the changes planted alongside the bugs break no guarantee by themselves', () => {
  plantSlowRepair();
  for (let seed = 1; seed <= (isLong ? 3 : 1); seed++) expectSound(seed, { ...CHURNING, keys: MANY_KEYS });
  plantLostWrites();
  for (let seed = 1; seed <= (isLong ? 3 : 1); seed++) expectSound(seed, ONLY_CHURN);
});

/**
 * The second owner of a slot, unless it is lost. A joining node displaces the last owner, so a write that the second has
 * missed is then left on the first alone.
 */
function staleOwnerOf(placement: Placement, slot: number): Peer | undefined {
  return placement.replicasOf(slot).filter(owner => !placement.lost.has(owner))[1];
}

/** Every write that is sent to the stale owner of its slot is lost. */
function plantLostWrites(): void {
  const { tick } = LeaderlessEngine.prototype;
  const { onReplicate } = Replica.prototype;
  const engines = new WeakMap<Replica, LeaderlessEngine>();
  const recording: typeof tick = function (this: LeaderlessEngine) {
    engines.set(this.replica, this);
    tick.call(this);
  };
  const losing: typeof onReplicate = function (this: Replica, from, message, slot) {
    const placement = engines.get(this)?.keyspaces.get(message.db)?.placement;
    return (placement && staleOwnerOf(placement, slot)?.isSelf) || onReplicate.call(this, from, message, slot);
  };
  plant(LeaderlessEngine.prototype, 'tick', { value: recording });
  plant(Replica.prototype, 'onReplicate', { value: losing });
}

/** A future owner of a slot syncs it with the stale owner only. */
function plantMergeFromStaleOwner(): void {
  const { sharedSlots } = Placement.prototype;
  const mayCompare = (placement: Placement, slot: number, peer: Peer): boolean => {
    const stale = staleOwnerOf(placement, slot);
    const isComing = placement.onlyOthers(slot) & (1 << placement.writersOf(slot).indexOf(peer));
    return isComing !== 0 ? stale?.isSelf === true : placement.ownsSlot(slot) || stale === peer;
  };
  const some: typeof sharedSlots = function (this: Placement) {
    const all = sharedSlots.call(this);
    if (this.receivers().size === 0) return all;
    return new Map([...all].map(([peer, slots]) => [peer, slots.filter(slot => mayCompare(this, slot, peer))]));
  };
  plant(Placement.prototype, 'sharedSlots', { value: some });
}

/** While the ring changes nodes compare these slots only. */
function plantTransferOf(isCompared: (slot: number) => boolean): void {
  const { sharedSlots } = Placement.prototype;
  const some: typeof sharedSlots = function (this: Placement) {
    const all = sharedSlots.call(this);
    if (this.otherCounts.all === 0) return all;
    const compared = [...all].map(([peer, slots]) => [peer, slots.filter(isCompared)] as const);
    return new Map(compared.filter(([, slots]) => slots.length > 0));
  };
  plant(Placement.prototype, 'sharedSlots', { value: some });
}

/** Ticks of 20 ms: ten seconds. */
const SLOW_TICKS = 500;

/**
 * After a ring change a node delays anti-entropy, unless it has slots to merge. Normally it syncs newly shared slots at
 * once, which repairs a faulty transfer within milliseconds: too soon for clients to notice.
 */
function plantSlowRepair(): void {
  const { adopt } = LeaderlessEngine.prototype;
  const { tick } = AntiEntropy.prototype;
  const lately = new WeakMap<AntiEntropy, { readonly engine: LeaderlessEngine; ticks: number }>();
  const adopting: typeof adopt = function (this: LeaderlessEngine, topology) {
    adopt.call(this, topology);
    lately.set(this.antiEntropy, { engine: this, ticks: 0 });
  };
  const slow: typeof tick = function (this: AntiEntropy) {
    const change = lately.get(this);
    const mustLearn = [...(change?.engine.keyspaces.values() ?? [])].some(
      ({ rebuild, pendingSlots }) => rebuild.slotsLeft + pendingSlots.slotsLeft > 0,
    );
    if (change === undefined || change.ticks++ > SLOW_TICKS || mustLearn) tick.call(this);
  };
  plant(LeaderlessEngine.prototype, 'adopt', { value: adopting });
  plant(AntiEntropy.prototype, 'tick', { value: slow });
}
