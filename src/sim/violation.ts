/**
 * The kinds of violation.
 *
 * - `exception`: a node threw.
 * - `stale-read`: a quorum read, or the converged state, is older than an acknowledged write allows.
 * - `step-back`: a session guarantee or causal order was violated, on one node or across nodes (invariant 7).
 * - `lasting-stale`: a session is still refused after all faults have healed.
 * - `lost-write`: the converged state is older than an acknowledged write, although a node that held it survived.
 * - `invented-value`: a client read a value that no client wrote to that key.
 * - `wrong-sum`: a counter lacks an acknowledged increment, or has one twice.
 * - `lost-ttl`: a counter never expires, although each of its generations began with a TTL.
 * - `not-folded`: a counter keeps a total for each earlier process of a node, although that node has had time to fold.
 * - `not-linearizable`: between faults, no order of a slot's writes explains their replies.
 * - `dot-reused`: one dot identifies two values (invariant 1).
 * - `two-coordinators`: two actors timestamped one write.
 * - `come-back`: a value that was deleted or overwritten on all replicas was resurrected (invariant 5).
 * - `divergence`: connected replicas do not converge after writes stop (invariant 6).
 * - `healed`: without a damaged disk, mirror replicas with the same writes differed, and were repaired.
 * - `not-collected`: tombstones remain although all members are up.
 * - `not-converged`: replicas are equal, but `COTERIE CONVERGED` does not report it.
 * - `not-settled`: connected nodes do not see each other alive, lack data or distrust their clocks, or a ring change is
 *   stuck.
 * - `two-rings`: nodes have different rings for one epoch, or return to an earlier epoch (invariant 9).
 * - `unavailable`: too many operations failed while at most one replica was down (invariant 11).
 * - `crossed`: without a fault, a command at a local level waited for another region.
 * - `removed`: a member was removed because its region was cut off.
 * - `misplaced`: a node holds a key that it does not own, or a slot is not served by exactly its shard.
 * - `starved`: a client stays blocked although one of its keys has elements.
 * - `moved-expiry`: an expiry time changed, although no client changed it.
 * - `partial-write`: at the memory limit or after `SCRIPT KILL`, a transaction or script has run in part.
 * - `needless-oom`: a write got `OOM`, although evicting keys would have made room.
 * - `rejected`: without a fault, a request got an error instead of being slowed.
 * - `long-turn`: one event-loop iteration did so much work that it is probably unbounded.
 * - `idle`: too little happened for the run to prove anything.
 */
export type ViolationKind =
  | 'exception'
  | 'stale-read'
  | 'step-back'
  | 'lasting-stale'
  | 'lost-write'
  | 'invented-value'
  | 'wrong-sum'
  | 'lost-ttl'
  | 'not-folded'
  | 'not-linearizable'
  | 'dot-reused'
  | 'two-coordinators'
  | 'come-back'
  | 'divergence'
  | 'healed'
  | 'not-collected'
  | 'not-converged'
  | 'not-settled'
  | 'two-rings'
  | 'unavailable'
  | 'crossed'
  | 'removed'
  | 'misplaced'
  | 'starved'
  | 'moved-expiry'
  | 'partial-write'
  | 'needless-oom'
  | 'rejected'
  | 'long-turn'
  | 'idle';

export interface Violation {
  readonly kind: ViolationKind;
  /** A description in one sentence. */
  readonly what: string;
  /** The key concerned. The report includes its history. */
  readonly key?: { readonly db: number; readonly name: string };
}

/** Reports a violation. The first one ends the simulation. */
export type Report = (violation: Violation) => void;
