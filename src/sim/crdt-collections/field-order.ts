import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import type { Report, ViolationKind } from '../violation.ts';
import {
  CONTESTED,
  type Collection,
  describeOperation,
  type Field,
  type FieldOperation,
  SUM,
  shortened,
} from './field-history.ts';

/** The fields of a collection with their values or scores. Members of a set have the empty string. */
export type Contents = ReadonlyMap<string, string>;

/** What a session knows. */
interface Session {
  /** For each of its connections: the start time of the last acknowledged operation. */
  readonly upToMs: Map<string, number>;
  /** For each field, the last write that the session has read, and when it first read it. */
  readonly found: Map<Field, { readonly write: FieldOperation; readonly atMs: number }>;
}

/** An observation of a collection: a client's read, or the final state of the replicas. */
interface Observation {
  readonly collection: Collection;
  /** Undefined for the final state. */
  readonly read: FieldOperation | undefined;
  /** The operations that may have removed any field. */
  readonly removals: readonly FieldOperation[];
  /**
   * The expiries among them that were replaced in time. They remove no field, but an increment may restart from 0 after
   * them.
   */
  readonly replaced?: ReadonlySet<FieldOperation>;
  /** The time of the final state. Undefined for a read, whose node may have a fast clock. */
  readonly endMs?: number;
}

/** Replies of `PEXPIRETIME`. */
const [NO_EXPIRY, NO_KEY] = [-1, -2];

/**
 * Checks the observed contents of one keyspace's CRDT collections, field by field. A value needs a write that explains
 * it, and a missing field a removal. An operation explains nothing if it *precedes* one that the reader *must know*.
 *
 * |                     | with overlapping quorums               | otherwise                                       |
 * | ------------------- | -------------------------------------- | ----------------------------------------------- |
 * | a read must know    | all that was acknowledged before it    | what its session wrote or read, unless lost     |
 * | the end must know   | all that was acknowledged              | the same, unless it is lost                     |
 * | a precedes b        | a was acknowledged before b began      | the same, and b has seen a, or is `clocksMs` later |
 *
 * At `local-quorum` in several regions, quorums overlap only for operations in the same region.
 *
 * **Why there are no false positives.** For quorums, see `QuorumOrder`: each field is a record like a key. Otherwise a
 * write or a flush wins by timestamp, and clocks differ by less than `clocksMs`. A deletion, however late, removes only
 * what its node has. It has observed what its session knows, and the only write of a field that it reports as removed.
 * An unacknowledged operation precedes nothing, and no reader must know it.
 */
export class FieldOrder {
  readonly #hasQuorums: boolean;
  readonly #isRegional: boolean;
  readonly #hasSessions: boolean;
  readonly #clocksMs: number;
  readonly #report: Report;
  /** By connection, and by token. */
  readonly #sessions = new Map<string, Session>();
  /** The connections that were told of a loss. Their pipelined commands may go back. */
  readonly afterLoss = new Set<string>();

  /**
   * @param clocksMs the bound on clock skew: how far the timestamps of two nodes can deviate from real-time order.
   * @param isRegional whether quorums count only the owners in one of several regions.
   */
  constructor({ policy, sloppy }: KeyspacePolicy, clocksMs: number, report: Report, isRegional = false) {
    this.#isRegional = isRegional;
    this.#clocksMs = clocksMs;
    this.#hasQuorums = policy === 'quorum' && !sloppy;
    this.#hasSessions = !sloppy;
    this.#report = report;
  }

  /** Replies on a connection come in the order of the requests. */
  acknowledged({ connection, startMs }: FieldOperation): void {
    this.#sessions.getOrInsertComputed(connection, () => copyOf(undefined)).upToMs.set(connection, startMs);
  }

  /** @param token prefixed with its client's number: two clients can have equal tokens. */
  tokenMade(connection: string, token: string): void {
    this.#sessions.set(token, copyOf(this.afterLoss.has(connection) ? undefined : this.#sessions.get(connection)));
  }

  tokenTaken(connection: string, token: string): void {
    this.#sessions.set(connection, copyOf(this.#sessions.get(token)));
  }

  checkRead(collection: Collection, read: FieldOperation, found: Contents): void {
    this.#check({ collection, read, removals: collection.removals }, found);
  }

  /** An expiry time never moves by itself: it is one that a client has set, and only a command replaces or removes it. */
  checkExpiry(collection: Collection, read: FieldOperation, atMs: number): void {
    const { expiry, removals } = collection;
    const observation = { collection, read, removals };
    const effective = expiry.writes.filter(({ reply }) => reply !== 0);
    const known = effective.filter(each => this.#mustKnow(observation, expiry, each));
    const setting = effective.filter(({ value }) => value === (atMs === NO_EXPIRY ? '' : String(atMs)));
    const successorOf = (earlier: FieldOperation): FieldOperation | undefined =>
      known.find(
        later =>
          this.#setsExpiry(later) &&
          earlier.acknowledgedMs < later.startMs &&
          this.#isStampedLater(expiry, earlier, later),
      );
    if (atMs === NO_KEY || setting.some(each => successorOf(each) === undefined)) return;
    if (atMs !== NO_EXPIRY && setting.length === 0)
      return this.#fail(observation, expiry, 'invented-value', `is ${atMs}, which no client has set`);
    if (atMs !== NO_EXPIRY)
      return this.#fail(
        observation,
        expiry,
        'come-back',
        `is still ${atMs} after ${describeOperation(successorOf(setting[0]!)!)}`,
      );
    const last = known.findLast(({ command }) => command === 'expire');
    if (last !== undefined && !this.#mayBeRecreated(observation, last))
      this.#fail(observation, expiry, 'lost-write', `is gone after ${describeOperation(last)}`);
  }

  /** An `EXPIRE` whose time has passed is a deletion, after which concurrent fields keep the earlier TTL. */
  #setsExpiry({ command, number, acknowledgedMs, reply }: FieldOperation): boolean {
    return reply !== 0 && (command !== 'expire' || number > acknowledgedMs + this.#clocksMs);
  }

  /** Whether a write since `expire` may have found the key missing, and recreated it without a TTL. */
  #mayBeRecreated({ collection, read, removals }: Observation, expire: FieldOperation): boolean {
    const mayHaveCome = ({ command, number }: FieldOperation): boolean =>
      command !== 'expire' || number < read!.acknowledgedMs + this.#clocksMs;
    if (removals.some(mayHaveCome)) return true;
    const kept = [...collection.fields.values()].filter(field => field.removals.length === 0);
    const findsKey = (write: FieldOperation): boolean =>
      kept.some(field => field.writes.some(each => this.#mustKnow({ collection, read: write, removals }, field, each)));
    const isEarlier = (write: FieldOperation): boolean =>
      write.acknowledgedMs < expire.startMs && this.#isStampedLater(collection.expiry, write, expire);
    return collection.operations.some(
      each => (each.command === 'write' || each.command === 'add') && !isEarlier(each) && !findsKey(each),
    );
  }

  /**
   * A fast clock, or a node that has missed a later `EXPIRE`, may hide fields from a read. But an expiry deletes
   * nothing before it is due, nor if it was replaced in time.
   */
  checkFinal(collection: Collection, held: Contents, nowMs: number): void {
    const removals = collection.removals.filter(
      each => each.command !== 'expire' || each.number < nowMs + this.#clocksMs,
    );
    const observation = { collection, read: undefined, removals };
    const replaced = new Set(
      removals.filter(each => each.command === 'expire' && this.#isReplacedInTime(observation, each)),
    );
    this.#check({ ...observation, replaced, endMs: nowMs }, held);
  }

  /** Whether the expiry had no effect, or a command replaced it before it was due. */
  #isReplacedInTime(observation: Observation, expire: FieldOperation): boolean {
    const { expiry } = observation.collection;
    const setByMs = expire.acknowledgedMs + this.#clocksMs;
    const endsFromMs = expire.number - this.#clocksMs;
    const others = expiry.writes.filter(each => each !== expire && this.#setsExpiry(each));
    const replaces = (other: FieldOperation): boolean =>
      other.startMs > setByMs && other.acknowledgedMs < endsFromMs && this.#mustKnow(observation, expiry, other);
    return expire.reply === 0 || others.some(replaces);
  }

  #check(observation: Observation, found: Contents): void {
    const { collection, read } = observation;
    // A field that no client wrote gets an empty history, so the check reports it.
    for (const name of found.keys()) collection.field(name);
    for (const field of read?.fields.length ? read.fields : collection.fields.values()) {
      if (CONTESTED.some(name => name === field.name)) continue;
      const value = found.get(field.name);
      if (field.name === SUM) this.#checkSum(observation, field, Number(value ?? 0));
      else if (value === undefined) this.#checkMissing(observation, field);
      else this.#checkValue(observation, field, value);
    }
  }

  #checkMissing(observation: Observation, field: Field): void {
    const known = field.writes.filter(write => this.#mustKnow(observation, field, write));
    const explains = (removal: FieldOperation): boolean =>
      !observation.replaced?.has(removal) && !known.some(write => this.#precedes(field, removal, write));
    const mayHaveCome = ({ number }: FieldOperation): boolean =>
      number < (observation.endMs ?? Infinity) + this.#clocksMs;
    if (field.expiries.filter(mayHaveCome).some(explains)) return;
    if (known.length === 0 || field.removals.some(explains) || observation.removals.findLast(explains) !== undefined)
      return;
    this.#fail(observation, field, 'lost-write', `is missing after ${describeOperation(known.at(-1)!)}`);
  }

  #checkValue(observation: Observation, field: Field, value: string): void {
    const writes = field.writes.filter(write => write.value === value);
    if (writes.length === 0)
      return this.#fail(observation, field, 'invented-value', `is ${shortened(value)}, which no client wrote there`);
    if (observation.read !== undefined && writes.length === 1) this.#recordFound(observation.read, field, writes[0]!);
    const successors = writes.map(write => this.#successorOf(observation, field, write));
    if (successors.includes(undefined)) return;
    const successor = successors.at(-1)!;
    const kind = successor.command === 'write' ? 'lost-write' : 'come-back';
    this.#fail(
      observation,
      field,
      kind,
      `is still ${shortened(value) || 'there'} after ${describeOperation(successor)}`,
    );
  }

  #recordFound(read: FieldOperation, field: Field, write: FieldOperation): void {
    const { found } = this.#sessions.get(read.connection)!;
    if (found.get(field)?.write !== write) found.set(field, { write, atMs: read.acknowledgedMs });
  }

  /** All increments are positive. A flush may also remove later increments that continue a total which it deleted. */
  #checkSum(observation: Observation, field: Field, sum: number): void {
    let [least, most] = [0, 0];
    for (const increment of field.writes) {
      const spares = (removal: FieldOperation): boolean =>
        removal.command !== 'flush' && this.#precedes(field, removal, increment);
      if (this.#mustKnow(observation, field, increment) && observation.removals.every(spares))
        least += increment.number;
      if (!observation.removals.some(each => this.#replaces(observation, field, each, increment)))
        most += increment.number;
    }
    if (!(sum >= least && sum <= most))
      this.#fail(observation, field, 'wrong-sum', `is ${sum}, not ${least} to ${most}`);
  }

  #successorOf(observation: Observation, field: Field, write: FieldOperation): FieldOperation | undefined {
    const replaces = (later: FieldOperation): boolean => this.#replaces(observation, field, later, write);
    const removal = field.removals.find(replaces) ?? observation.removals.find(replaces);
    return field.writes.find(replaces) ?? removal ?? this.#certainExpiryOf(observation, field);
  }

  /** The only expiry of a field that was written once, if it has been set and its time has come by every clock. */
  #certainExpiryOf(observation: Observation, field: Field): FieldOperation | undefined {
    const [expiry, ...others] = field.expiries;
    if (expiry === undefined || others.length > 0 || field.writes.length > 1) return undefined;
    const isSet = (expiry.reply as readonly number[] | undefined)?.[expiry.fields.indexOf(field)] === 1;
    const hasCome = expiry.number + this.#clocksMs < (observation.endMs ?? 0);
    return isSet && hasCome && this.#mustKnow(observation, field, expiry) ? expiry : undefined;
  }

  /** Whether the reader must no longer see this write. An expiry proves nothing, since it may be extended. */
  #replaces(observation: Observation, field: Field, later: FieldOperation, write: FieldOperation): boolean {
    if (later.command === 'expire' || !this.#precedes(field, write, later)) return false;
    // Like a write, a field's expiry survives a deletion that has not seen it.
    const isDeletion = later.command === 'remove' || later.command === 'delete';
    if (isDeletion && field.expiries.some(each => !this.#precedes(field, each, later))) return false;
    // A field that has expired by one clock is not removed, and may still exist by another.
    const mayBeHidden = later.command === 'remove' && !hasRemovedAll(later);
    if (mayBeHidden && observation.collection.removals.some(({ command }) => command === 'expire')) return false;
    return this.#mustKnow(observation, field, later);
  }

  #mustKnow({ read }: Observation, field: Field, operation: FieldOperation): boolean {
    if (operation.acknowledgedMs >= (read?.startMs ?? Number.POSITIVE_INFINITY)) return false;
    if (this.#overlap(operation, read ?? operation)) return true;
    return read === undefined ? operation.startMs > field.lostUpToMs : this.#isInSession(field, operation, read);
  }

  /** Whether the quorums of two operations overlap. */
  #overlap({ scope }: FieldOperation, other: FieldOperation): boolean {
    return this.#hasQuorums && (!this.#isRegional || (scope === other.scope && scope?.isIntact === true));
  }

  #precedes(field: Field, a: FieldOperation, b: FieldOperation): boolean {
    if (a.acknowledgedMs >= b.startMs) return false;
    if (a.command === 'expire') return a.number + this.#clocksMs < b.startMs;
    if (this.#overlap(a, b) || (b.command !== 'flush' && this.#isInSession(field, a, b))) return true;
    if (b.command === 'remove')
      return (
        a.command !== 'expireField' && hasRemovedAll(b) && (field.writes[1]?.startMs ?? Infinity) > b.acknowledgedMs
      );
    return b.command !== 'delete' && a.acknowledgedMs + this.#clocksMs < b.startMs;
  }

  /** Whether `b`, which started after `a` was acknowledged, has the higher timestamp. */
  #isStampedLater(field: Field, a: FieldOperation, b: FieldOperation): boolean {
    const isOfSameRecord = field.writes.includes(a);
    return (
      (isOfSameRecord && (this.#overlap(a, b) || this.#isInSession(field, a, b))) ||
      a.acknowledgedMs + this.#clocksMs < b.startMs
    );
  }

  #isInSession(field: Field, earlier: FieldOperation, later: FieldOperation): boolean {
    const { startMs } = earlier;
    if (!this.#hasSessions || this.afterLoss.has(later.connection)) return false;
    const session = this.#sessions.get(later.connection);
    if (session === undefined || startMs <= field.givenUpToMs) return false;
    const found = session.found.get(field);
    const wasFound = found?.write === earlier && found.atMs <= later.startMs;
    return wasFound || startMs <= (session.upToMs.get(earlier.connection) ?? 0);
  }

  #fail({ read, collection }: Observation, { record }: Field, kind: ViolationKind, what: string): void {
    const { db } = collection.key;
    const where = read === undefined ? 'in the end' : `for ${describeOperation(read)}`;
    const ofRead = this.#hasQuorums ? 'stale-read' : 'step-back';
    const isOrder = read !== undefined && (kind === 'lost-write' || kind === 'come-back');
    this.#report({ kind: isOrder ? ofRead : kind, what: `${record.name} in db ${db} ${what}, ${where}`, key: record });
  }
}

function copyOf(session: Session | undefined): Session {
  return { upToMs: new Map(session?.upToMs), found: new Map(session?.found) };
}

function hasRemovedAll({ fields, reply }: FieldOperation): boolean {
  return reply === fields.length;
}
