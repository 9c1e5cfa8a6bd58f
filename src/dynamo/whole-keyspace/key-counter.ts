import type { Peer } from '../../cluster/peers/peer.ts';
import type { Unavailable } from '../../commands/core/context.ts';
import { SLOT_COUNT, slotOf } from '../../protocol/redis/slots.ts';
import { keysInSlot } from '../../records/crdt/all-keys.ts';
import { type ScanPosition, scanPositionOf, slotAt } from '../../storage/operations/key-page.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { CountedKeys, CountKeys, emptyCounts } from '../wire/key-messages.ts';
import type { KeyLister } from './key-lister.ts';
import { MemberPolls } from './member-polls.ts';
import { missingReadQuorum } from './slot-quorums.ts';

type Reply = Omit<CountedKeys, 'id'>;
type CountDone = (result: { readonly count: number } | Unavailable) => void;

/** Keys of a slot that are listed at a time. */
const PAGE_KEYS = 1000;

/**
 * `DBSIZE`: counts each key of a keyspace once. Every member reports its key count and digest per slot. If R owners
 * have the same digest, their count is correct. The keys of the other slots are listed.
 */
export class KeyCounter {
  readonly polls: MemberPolls<object, Reply>;
  readonly #lister: KeyLister;

  constructor(context: ReplicationContext, lister: KeyLister) {
    this.polls = new MemberPolls(context, { request: CountKeys, response: CountedKeys, respond: countHere });
    this.#lister = lister;
  }

  /** `done` is called once, possibly synchronously. */
  count(keyspace: Keyspace, done: CountDone): void {
    this.polls.begin({
      keyspace,
      level: keyspace.policy.read,
      query: () => ({}),
      shortfall: replies =>
        missingReadQuorum(keyspace, 0, SLOT_COUNT - 1, (peer, slot) => replies.get(peer)?.incomplete[slot] === 0),
      done: replies => this.#sum(keyspace, replies, done),
      fail: unavailable => done({ unavailable }),
    });
  }

  #sum(keyspace: Keyspace, replies: ReadonlyMap<Peer, Reply>, done: CountDone): void {
    const { placement, readNeed, quorumsOverlap } = keyspace;
    let count = 0;
    const differing: number[] = [];
    let owners: readonly Peer[] | undefined;
    let ofOwners: readonly Reply[] = [];
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      // Neighbouring slots mostly share their owners.
      if (placement.replicasOf(slot) !== owners) {
        owners = placement.replicasOf(slot);
        ofOwners = owners.flatMap(peer => replies.get(peer) ?? []);
      }
      const agreed = agreedCount(slot, ofOwners, quorumsOverlap ? readNeed : ofOwners.length);
      if (agreed === undefined) differing.push(slot);
      else count += agreed;
    }
    this.#countDiffering(keyspace, differing, count, done);
  }

  #countDiffering(keyspace: Keyspace, slots: number[], count: number, done: CountDone): void {
    const slot = slots.pop();
    if (slot === undefined) return done({ count });
    this.#countSlot(keyspace, scanPositionOf(slot, 0), slot, 0, result => {
      if ('unavailable' in result) done(result);
      else this.#countDiffering(keyspace, slots, count + result.count, done);
    });
  }

  #countSlot(keyspace: Keyspace, from: ScanPosition, slot: number, count: number, done: CountDone): void {
    this.#lister.list(keyspace, from, PAGE_KEYS, page => {
      if ('unavailable' in page) return done(page);
      const counted = count + page.keys.filter(key => slotOf(key) === slot).length;
      if (slotAt(page.next) > slot) done({ count: counted });
      else this.#countSlot(keyspace, page.next, slot, counted, done);
    });
  }
}

/** The key count of `need` members with equal digests, or of all complete members if there are fewer. */
function agreedCount(slot: number, replies: readonly Reply[], need: number): number | undefined {
  let complete = 0;
  for (const { incomplete } of replies) if (incomplete[slot] === 0) complete++;
  for (const { digests, incomplete } of replies) {
    if (incomplete[slot] === 1) continue;
    let agree = 0;
    // One of them may have dropped expired keys that another has not.
    let count = Number.POSITIVE_INFINITY;
    for (const other of replies) {
      const isSame =
        other.digests[2 * slot] === digests[2 * slot] && other.digests[2 * slot + 1] === digests[2 * slot + 1];
      if (other.incomplete[slot] === 1 || !isSame) continue;
      agree++;
      count = Math.min(count, other.keys[slot]!);
    }
    if (agree >= Math.min(need, complete)) return count;
  }
  return undefined;
}

function countHere(keyspace: Keyspace): Reply {
  const { store, placement, readNeed, rebuild } = keyspace;
  const reply = emptyCounts();
  for (const slot of store.slots.toArray()) {
    if (!placement.ownsSlot(slot)) continue;
    reply.digests.set(store.digests.bySlot.of(slot), 2 * slot);
    reply.keys[slot] = keysInSlot(keyspace, slot);
  }
  if (rebuild.slotsLeft > 0)
    for (let slot = 0; slot < SLOT_COUNT; slot++)
      reply.incomplete[slot] = keyspace.countsForRead(slot, readNeed) ? 0 : 1;
  if (keyspace.defersToPeers)
    for (let slot = 0; slot < SLOT_COUNT; slot++) if (keyspace.hasReadersWithRoom(slot)) reply.incomplete[slot] = 1;
  return reply;
}
