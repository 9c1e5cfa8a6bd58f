import { type ClientOperation, codeOf } from './linearizability-history.ts';
import { type Evidence, ValueOrder, type Version } from './value-order.ts';

/** What a client has seen: for each key the newest known values, and the operation that showed each. */
type Seen = ReadonlyMap<string, ReadonlyMap<Version, ClientOperation>>;

const NOTHING: Seen = new Map();

interface SessionState {
  /** Everything that the session's replies imply. */
  seen: Seen;
  /** For each key, the last value that the session itself read or wrote. */
  readonly last: Map<string, { readonly version: Version; readonly by: ClientOperation }>;
}

/** The session's state when an operation is sent. */
interface Sent {
  readonly seen: Seen;
  readonly session: SessionState;
}

/**
 * Checks the four session guarantees: read your writes, monotonic reads, writes follow reads, monotonic writes (D.
 * Terry et al., "Session Guarantees for Weakly Consistent Replicated Data", 1994). It uses only client histories.
 *
 * Values are unique, so a value identifies its write. Whatever a session has read or written at a key is older than
 * what it reads or writes there later. These edges, from all sessions, must be acyclic: a cycle is a violation.
 *
 *     a   SET k 1, SET k 2           1 before 2
 *     b   GET k → 2, GET k → 1       2 before 1: b violates monotonic reads
 *
 * A `COTERIE SESSION` token transfers everything that one connection has seen to another. With causal order, a client
 * that reads a value has also seen everything that its writer had seen, at every key.
 *
 * An unacknowledged write may take effect at any later time, or never. It is ordered after what its session had seen
 * when it was sent, and before nothing. Commands on the same key run in order. Commands on different keys may run
 * concurrently, so each depends only on the replies received before it was sent.
 *
 * The checker understands `GET`, `MGET`, `SET`, `MSET`, single-key `DEL` and `COTERIE SESSION`, and ignores other
 * commands. Nil is older than every value of a key that no command can have removed, and proves nothing elsewhere.
 *
 * @param history ordered by request time.
 * @param evicts whether any key may have been removed.
 * @returns undefined if all guarantees hold, otherwise a description of the violation.
 */
export function findSessionViolation(
  history: readonly ClientOperation[],
  isCausal: boolean,
  evicts = false,
): string | undefined {
  return new SessionGuarantees(history, isCausal, evicts).check();
}

class SessionGuarantees {
  readonly #history: readonly ClientOperation[];
  readonly #isCausal: boolean;
  readonly #order = new ValueOrder();
  readonly #sessions = new Map<string, SessionState>();
  readonly #sent = new Map<ClientOperation, Sent>();
  /** What the writer of a value had seen when it sent the write. */
  readonly #causes = new Map<Version, Seen>();
  /** The session state that each token represents. */
  readonly #tokens = new Map<string, SessionState>();
  /** The keys that may have lost their value. */
  readonly #removable: ReadonlySet<string>;
  /** Set if a key that was never removed was read as nil after it had a value. */
  #vanished: string | undefined;

  constructor(history: readonly ClientOperation[], isCausal: boolean, evicts: boolean) {
    this.#history = history;
    this.#isCausal = isCausal;
    this.#removable = new Set(history.flatMap(({ command }) => (evicts ? command : removableBy(command))));
  }

  check(): string | undefined {
    const replied = this.#history
      .filter(({ repliedMs }) => repliedMs !== undefined)
      .sort((a, b) => a.repliedMs! - b.repliedMs!);
    let next = 0;
    for (const operation of this.#history) {
      for (; next < replied.length && replied[next]!.repliedMs! < operation.sentMs; next++) this.#reply(replied[next]!);
      this.#send(operation);
    }
    for (; next < replied.length; next++) this.#reply(replied[next]!);
    const cycle = this.#order.findCycle();
    return this.#vanished ?? (cycle && explain(cycle));
  }

  #sessionOf({ connection }: ClientOperation): SessionState {
    return this.#sessions.getOrInsertComputed(connection, () => ({ seen: NOTHING, last: new Map() }));
  }

  #send(operation: ClientOperation): void {
    const session = this.#sessionOf(operation);
    const { command, reply } = operation;
    if (isCommand(command, 'COTERIE', 'SESSION') && command.length > 2) {
      // It takes effect before every later command of its connection.
      if (reply === 'OK') mergeToken(session, this.#tokens.get(command[2]!));
      return;
    }
    const { seen } = session;
    this.#sent.set(operation, { seen, session });
    for (const { key, value } of writesOf(operation.command)) {
      const version = this.#order.versionOf(key, value);
      this.#causes.set(version, seen);
      const last = session.last.get(key);
      if (last !== undefined) this.#order.precedes(last.version, version, { earlier: last.by, later: operation });
      this.#followSeen(seen, version, operation);
    }
  }

  #reply(operation: ClientOperation): void {
    const { reply, command } = operation;
    const sent = this.#sent.get(operation);
    if (sent === undefined || reply === undefined || codeOf(reply) !== undefined) return;
    const { session, seen } = sent;
    if (isCommand(command, 'COTERIE', 'SESSION'))
      return void this.#tokens.set(String(reply), { seen: session.seen, last: new Map(session.last) });
    for (const { key, value } of observedIn(operation)) {
      const isNil = value === undefined;
      if (isNil && this.#removable.has(key)) continue;
      const version = this.#order.versionOf(key, value ?? 'nil');
      const last = session.last.get(key);
      if (isNil) this.#checkNil(key, operation, session, seen);
      else if (last !== undefined) this.#order.precedes(last.version, version, { earlier: last.by, later: operation });
      this.#followSeen(seen, version, operation);
      session.last.set(key, { version, by: operation });
      session.seen = withSeen(session.seen, this.#isCausal ? this.#causes.get(version) : undefined, version, operation);
    }
  }

  /** Orders this version after everything seen of the key when the operation was sent. */
  #followSeen(seen: Seen, version: Version, later: ClientOperation): void {
    for (const [older, earlier] of seen.get(version.key) ?? [])
      this.#order.precedes(older, version, { earlier, later });
  }

  #checkNil(key: string, operation: ClientOperation, { last }: SessionState, seen: Seen): void {
    const own = last.get(key);
    const before = [...(seen.get(key) ?? []), ...(own === undefined ? [] : [[own.version, own.by] as const])];
    for (const [version, earlier] of before) {
      if (version.value === 'nil') continue;
      this.#vanished ??= `${key} had the value ${version.value}, and then none, although no client removed it:\n${linesOf([{ earlier, later: operation }])}`;
    }
  }
}

/** Merges a token's state into the session. */
function mergeToken(session: SessionState, token: SessionState | undefined): void {
  if (token === undefined) return;
  for (const [key, last] of token.last) if (!session.last.has(key)) session.last.set(key, last);
  const seen = new Map(session.seen);
  for (const [key, versions] of token.seen) {
    const known = seen.get(key);
    seen.set(key, known === undefined ? versions : new Map([...known, ...versions]));
  }
  session.seen = seen;
}

/** The version replaces what was seen of its key, which is older. @param causes what its writer had seen. */
function withSeen(before: Seen, causes: Seen | undefined, version: Version, by: ClientOperation): Seen {
  const seen = new Map(before);
  for (const [key, versions] of causes ?? []) {
    const known = seen.get(key);
    if (known === versions || key === version.key) continue;
    const missing = [...versions.keys()].filter(each => known?.has(each) !== true && !isReplaced(each, known));
    if (missing.length === 0) continue;
    const kept = [...(known ?? [])].filter(([each]) => !isReplaced(each, versions));
    seen.set(key, new Map([...kept, ...missing.map(each => [each, by] as const)]));
  }
  seen.set(version.key, new Map([[version, by]]));
  return seen;
}

/** Whether one of the others is known to be newer. */
function isReplaced(version: Version, others: ReadonlyMap<Version, unknown> | undefined): boolean {
  for (const other of others?.keys() ?? []) if (version.newer.has(other)) return true;
  return false;
}

interface KeyValue {
  readonly key: string;
  readonly value: string;
}

function isCommand(command: readonly string[], ...prefix: readonly string[]): boolean {
  return prefix.every((arg, i) => command[i]?.toUpperCase() === arg);
}

function writesOf(command: readonly string[]): readonly KeyValue[] {
  if (isCommand(command, 'SET')) return [{ key: command[1]!, value: command[2]! }];
  if (!isCommand(command, 'MSET')) return [];
  return Array.from({ length: (command.length - 1) / 2 }, (_, i) => ({
    key: command[2 * i + 1]!,
    value: command[2 * i + 2]!,
  }));
}

/** What a reply shows of keys: what was read, or written. */
function observedIn(
  operation: ClientOperation,
): readonly { readonly key: string; readonly value: string | undefined }[] {
  const { command, reply } = operation;
  if (isCommand(command, 'GET')) return [{ key: command[1]!, value: textOf(reply) }];
  if (isCommand(command, 'MGET'))
    return command.slice(1).map((key, i) => ({ key, value: textOf((reply as readonly unknown[])[i]) }));
  // A SET with a condition that did not hold replies nil. Each removal counts as a value of its own.
  if (reply === null) return [];
  if (isCommand(command, 'DEL') && command.length === 2 && reply === 1)
    return [{ key: command[1]!, value: `(removed by ${operation.connection} at ${operation.sentMs})` }];
  return writesOf(command);
}

function textOf(reply: unknown): string | undefined {
  return reply === null ? undefined : String(reply);
}

/** The keys that the command can delete or expire. */
function removableBy(command: readonly string[]): readonly string[] {
  if (isCommand(command, 'DEL')) return command.slice(1);
  const mayExpire = command.length > 3 && isCommand(command, 'SET') && !isCommand(command.slice(3), 'NX');
  return mayExpire || isCommand(command, 'PEXPIRE') ? [command[1]!] : [];
}

function explain(cycle: readonly Version[]): string {
  const evidence = cycle.map((version, i) => version.newer.get(cycle[(i + 1) % cycle.length]!)!);
  const values = [...cycle, cycle[0]!].map(({ value }) => value).join(', then ');
  return `clients saw the values of ${cycle[0]!.key} replace each other in a cycle: ${values}\n${linesOf(evidence)}`;
}

function linesOf(evidence: readonly Evidence[]): string {
  const operations = new Set(evidence.flatMap(({ earlier, later }) => [earlier, later]));
  return [...operations]
    .sort((a, b) => a.sentMs - b.sentMs)
    .map(
      ({ connection, command, sentMs, repliedMs, reply }) =>
        `  ${connection} ${sentMs.toFixed(3)}–${repliedMs?.toFixed(3) ?? ''} ${command.join(' ')} → ${JSON.stringify(reply) ?? 'no reply'}`,
    )
    .join('\n');
}
