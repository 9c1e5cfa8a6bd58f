import type { Peer } from '../../cluster/peers/peer.ts';
import type { Unavailable } from '../../commands/core/context.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { pageOfKeys } from '../../records/crdt/all-keys.ts';
import { END_OF_KEYS, type KeyPage, type ScanPosition, slotAt } from '../../storage/operations/key-page.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { ListedKeys, ListKeys } from '../wire/key-messages.ts';
import { type FindKey, keepLiveKeys } from './live-keys.ts';
import { MemberPolls } from './member-polls.ts';
import { mergeKeyLists } from './merge-key-lists.ts';
import { missingReadQuorum } from './slot-quorums.ts';

type Query = Pick<ListKeys, 'from' | 'limit'>;
type Reply = Omit<ListedKeys, 'id'>;

/**
 * Lists the keys of a keyspace page by page, for `SCAN` and `KEYS` on any node.
 *
 * Every member responds for the slots that it owns, with all its keys up to some position, so the page ends at the
 * lowest of these positions. With R+W > N, any R owners include one that lists an acknowledged key. A key that only
 * some owners list may be new or deleted: an ordinary read decides. So the page has a key if `GET` finds it.
 */
export class KeyLister {
  readonly #context: ReplicationContext;
  readonly polls: MemberPolls<Query, Reply>;
  readonly #find: FindKey;

  constructor(context: ReplicationContext, find: FindKey) {
    this.#context = context;
    const respond = (keyspace: Keyspace, query: Query): Reply => this.#localReply(keyspace, query);
    this.polls = new MemberPolls(context, { request: ListKeys, response: ListedKeys, respond });
    this.#find = find;
  }

  /** @param limit the approximate number of keys. `done` is called once, possibly synchronously. */
  list(keyspace: Keyspace, from: ScanPosition, limit: number, done: (page: KeyPage | Unavailable) => void): void {
    if (from >= END_OF_KEYS) return done({ keys: [], next: END_OF_KEYS });
    this.polls.begin({
      keyspace,
      level: keyspace.policy.read,
      query: () => ({ from, limit: this.#limitOfMember(keyspace, limit) }),
      shortfall: replies => {
        const lastSlot = slotAt(endOf(replies) - 1);
        return missingReadQuorum(keyspace, slotAt(from), lastSlot, peer => replies.get(peer)?.counts === true);
      },
      done: replies => this.#conclude(keyspace, replies, done),
      fail: unavailable => done({ unavailable }),
    });
  }

  /** Each of M members holds N/M of the keys, so that fraction of the limit covers the same range. */
  #limitOfMember({ placement }: Keyspace, limit: number): number {
    return Math.ceil((limit * placement.replicaCount) / Math.max(placement.replicaCount, this.#context.peers.length));
  }

  #localReply(keyspace: Keyspace, { from, limit }: Query): Reply {
    const { placement, rebuild, readNeed } = keyspace;
    const wallMs = this.#context.clock.wallMs();
    const page = pageOfKeys(keyspace, from, limit, wallMs, slot => placement.ownsSlot(slot));
    const end = Math.min(SLOT_COUNT, slotAt(page.next) + 1);
    let counts = true;
    if (rebuild.slotsLeft > 0)
      for (let slot = slotAt(from); slot < end; slot++) counts &&= keyspace.countsForRead(slot, readNeed);
    let isStale = keyspace.defersToPeers;
    for (let slot = slotAt(from); isStale && slot < end; slot++) isStale = keyspace.hasReadersWithRoom(slot);
    return { ...page, counts: counts && !isStale };
  }

  #conclude(keyspace: Keyspace, replies: ReadonlyMap<Peer, Reply>, done: (page: KeyPage | Unavailable) => void): void {
    const next = endOf(replies);
    const { certain, uncertain } = mergeKeyLists(keyspace, replies, next);
    keepLiveKeys(keyspace, uncertain, this.#find, result => {
      done('unavailable' in result ? result : { keys: certain.concat(result.keys), next });
    });
  }
}

function endOf(replies: ReadonlyMap<Peer, Reply>): ScanPosition {
  let end = END_OF_KEYS;
  for (const { next } of replies.values()) end = Math.min(end, next);
  return end;
}
