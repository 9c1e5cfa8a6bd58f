import type { Peer } from '../../cluster/peers/peer.ts';
import type { CatchingUp } from '../../engine-host/causes.ts';
import { EVERY_SLOT } from '../../storage/records/slot-vector.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { QueryPurpose, VectorOfSlot } from '../wire/session-messages.ts';
import type { Answers, VectorQueries } from './vector-queries.ts';

/** A write in flight usually arrives within a few round trips. Further polls wait for a tick. */
const IMMEDIATE_POLLS = 3;
/** A poll takes no further message once it has this many vectors. */
const MAX_POLLED = 4_096;

/** The vectors of one message that other owners have yet to confirm. */
interface Unconfirmed {
  requests: readonly VectorOfSlot[];
  polls: number;
}

/**
 * Waits until reads through this node see the causes of messages. For a slot that it serves, its own replica must have
 * them. It forwards the reads of other slots, so there all responsive owners in its region must. One poll at a time
 * queries those, for all messages together.
 */
export class CauseWaits {
  readonly #context: ReplicationContext;
  readonly #keyspace: Keyspace;
  readonly #queries: VectorQueries;
  /** The least recently polled comes first. */
  readonly #unconfirmed = new Set<Unconfirmed>();
  #isPolling = false;

  constructor(context: ReplicationContext, keyspace: Keyspace, queries: VectorQueries) {
    this.#context = context;
    this.#keyspace = keyspace;
    this.#queries = queries;
  }

  begin(causes: readonly VectorOfSlot[]): CatchingUp {
    const keyspace = this.#keyspace;
    const here = [...causes];
    const elsewhere = { requests: causes.filter(({ slot }) => !keyspace.vectors.serves(slot)), polls: 0 };
    if (elsewhere.requests.length > 0) {
      this.#unconfirmed.add(elsewhere);
      this.#pollSoon();
    }
    const isHere = ({ slot, vector }: VectorOfSlot): boolean => keyspace.vectors.awaitedOf(slot, vector).length === 0;
    return {
      isDone: () => {
        while (here.length > 0 && isHere(here.at(-1)!)) here.pop();
        return here.length === 0 && elsewhere.requests.length === 0;
      },
      retry: isLate => {
        if (isLate) this.#queries.mergeAwaited(keyspace, here);
        if (elsewhere.requests.length === 0) return;
        // Not with the other messages, whose writes may still be in flight.
        if (isLate && elsewhere.polls >= IMMEDIATE_POLLS) this.#query(elsewhere.requests, 'merge', () => {});
        this.#pollSoon();
      },
      cancel: () => this.#unconfirmed.delete(elsewhere),
    };
  }

  #pollSoon(): void {
    if (this.#isPolling) return;
    this.#isPolling = true;
    this.#context.soon(() => this.#poll());
  }

  #poll(): void {
    const polled: Unconfirmed[] = [];
    let count = 0;
    for (const each of this.#unconfirmed) {
      polled.push(each);
      count += each.requests.length;
      if (count >= MAX_POLLED) break;
    }
    const requests = polled.flatMap(each => each.requests);
    this.#query(requests, 'wait', areConfirmed => {
      let at = 0;
      for (const each of polled) {
        each.requests = each.requests.filter(() => !areConfirmed[at++]);
        each.polls++;
        if (this.#unconfirmed.delete(each) && each.requests.length > 0) this.#unconfirmed.add(each);
      }
      this.#isPolling = false;
      if (this.#unconfirmed.values().some(({ polls }) => polls < IMMEDIATE_POLLS)) this.#pollSoon();
    });
  }

  /** @param done gets for each request whether all owners that this node would read from cover it. */
  #query(
    requests: readonly VectorOfSlot[],
    purpose: QueryPurpose,
    done: (areConfirmed: readonly boolean[]) => void,
  ): void {
    const { placement } = this.#keyspace;
    const readsRemotely = requests.some(
      ({ slot }) => slot !== EVERY_SLOT && !placement.localReplicasOf(slot).some(isResponsiveOther),
    );
    const isAsked = (peer: Peer): boolean => isResponsiveOther(peer) && (readsRemotely || !peer.isRemote);
    const isConfirmed = (answers: Answers): boolean =>
      answers.entries().every(([peer, answer]) => answer?.missing.length === 0 || !isAsked(peer));
    this.#queries.poll(this.#keyspace, requests, purpose, isAsked, answers => done(answers.map(isConfirmed)));
  }
}

function isResponsiveOther({ isSelf, isResponsive }: Peer): boolean {
  return !isSelf && isResponsive;
}
