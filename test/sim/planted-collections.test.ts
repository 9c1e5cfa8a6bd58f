// @module-tag heavy
import { describe, it } from 'vitest';
import type { Blocking } from '../../src/commands/core/blocking.ts';
import { BLPOP_COMMANDS } from '../../src/commands/lists/blpop.ts';
import { NO_FAULTS } from '../../src/sim/faults/fault-kinds.ts';
import { PackedRecords } from '../../src/storage/hash-table/packed-records.ts';
import { NEVER } from '../../src/storage/records/record.ts';
import { REPLICAS_DIFFER, StateDigests } from '../../src/strong/member/state-digests.ts';
import { Collections } from '../../src/types/collections/collections.ts';
import type { List } from '../../src/types/collections/interfaces.ts';
import { firstRootIn, isTree } from '../../src/types/collections/open-collection.ts';
import { OpenList } from '../../src/types/collections/open-list.ts';
import { ConsumerGroup } from '../../src/types/streams/consumer-group.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting-strong.ts';

const [BLPOP, BRPOP] = ['blpop', 'brpop'].map(pop => BLPOP_COMMANDS.find(({ name }) => name === pop)!.blocking!) as [
  Blocking,
  Blocking,
];

/** Makes each replica that has installed a snapshot change its large lists. */
function plantInSnapshots(bug: (list: List) => void): void {
  const { restored, openSome } = Collections.prototype;
  const rootsOf = new Map<Collections, number[]>();
  const noting: typeof restored = function (this: Collections, key, type, value) {
    if (type === 'list' && isTree(value)) rootsOf.set(this, [...(rootsOf.get(this) ?? []), firstRootIn(value)]);
    restored.call(this, key, type, value);
  };
  const faulty: typeof openSome = function (this: Collections) {
    const isOpen = openSome.call(this);
    if (!isOpen) return false;
    for (const root of rootsOf.get(this) ?? []) bug(this.treeAt(root) as unknown as List);
    rootsOf.delete(this);
    return true;
  };
  plant(Collections.prototype, 'restored', { value: noting });
  plant(Collections.prototype, 'openSome', { value: faulty });
}

const CRASHES = { faults: { ...NO_FAULTS, crash: 30 } };

describe('the simulator catches, in collections of strong keyspaces,', () => {
  it('a large list that has lost an element in a snapshot: the digests of the replicas differ', SLOW, () => {
    plantInSnapshots(list => list.remove(0, 1));
    expectCaught(2, CRASHES, 'failed', REPLICAS_DIFFER);
  });

  it('a large list that has another element in a snapshot, also without the digests', SLOW, () => {
    plantInSnapshots(list => list.set(0, Buffer.from('other')));
    plant(StateDigests.prototype, 'differFrom', { value: () => false });
    expectCaught(3, CRASHES);
  });

  it('a blocked client that gets an empty reply although there are elements', SLOW, () => {
    for (const pop of [BLPOP, BRPOP]) {
      const { awaited } = pop;
      const blind: typeof awaited = args => ({ ...awaited(args), countAt: () => 0 });
      plant(pop, 'awaited', { value: blind });
    }
    expectCaught(2, { clients: 3, faults: NO_FAULTS });
  });

  it('an entry of a stream that a consumer group delivers twice', SLOW, () => {
    plant(ConsumerGroup.prototype, 'change', { value: () => {} });
    expectCaught(1, { faults: NO_FAULTS });
  });

  it('elements that are put back twice after their client has disconnected', SLOW, () => {
    for (const pop of [BLPOP, BRPOP]) {
      const { undo } = pop;
      const doubled: typeof undo = (args, taken) => [...undo!(args, taken), taken[1]!];
      plant(pop, 'undo', { value: doubled });
    }
    expectCaught(20, { faults: NO_FAULTS });
  });

  it('a pop that is run twice, on all replicas', SLOW, () => {
    const { remove } = OpenList.prototype;
    const doubled: typeof remove = function (this: OpenList, position, count) {
      remove.call(this, position, count);
      if (count === 1 && position === 0 && this.size === 3) remove.call(this, 0, 1);
    };
    plant(OpenList.prototype, 'remove', { value: doubled });
    expectCaught(1, { faults: NO_FAULTS });
  });

  it('a key that expires too early', SLOW, () => {
    const { expiryAtMs } = PackedRecords.prototype;
    const hasty: typeof expiryAtMs = function (this: PackedRecords, ref) {
      const atMs = expiryAtMs.call(this, ref);
      return atMs === NEVER ? NEVER : atMs - 300;
    };
    plant(PackedRecords.prototype, 'expiryAtMs', { value: hasty });
    expectCaught(5, { faults: NO_FAULTS });
  });
});
