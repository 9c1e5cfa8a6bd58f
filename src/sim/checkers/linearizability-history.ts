import { isRead, keysOf } from './linearizability-model.ts';
import type { Command, Reply } from './redis-commands/command.ts';

export interface ClientOperation {
  /** The name of a connection. Its operations take effect in the order in which they were sent, as in Redis. */
  readonly connection: string;
  readonly command: Command;
  /** For `EXEC`: the commands since `MULTI`, which are not separate operations. Otherwise empty. */
  readonly queued: readonly Command[];
  readonly sentMs: number;
  /** Undefined when no reply has arrived, like `reply`. */
  readonly repliedMs: number | undefined;
  readonly reply: Reply | undefined;
}

/**
 * What a client knows of its operation.
 *
 * - `completed`: it took effect once, between the request and the reply.
 * - `indeterminate`: it takes effect at any time after the request, or never.
 * - `refused`: it never takes effect.
 */
export type Outcome = 'completed' | 'indeterminate' | 'refused';

const REFUSALS: readonly string[] = ['UNAVAILABLE', 'EXECABORT', 'LOADING', 'BUSY', 'CLUSTERDOWN'];

export function outcomeOf({ reply }: ClientOperation): Outcome {
  if (reply === undefined) return 'indeterminate';
  const code = codeOf(reply);
  if (code === 'INDETERMINATE') return 'indeterminate';
  return code !== undefined && REFUSALS.includes(code) ? 'refused' : 'completed';
}

/** The first word of an error reply; undefined for other replies. */
export function codeOf(reply: Reply): string | undefined {
  return isError(reply) ? reply.error.split(' ', 1)[0] : undefined;
}

function isError(reply: Reply): reply is Extract<Reply, { error: string }> {
  return typeof reply === 'object' && reply !== null && 'error' in reply;
}

/** An operation that may have taken effect, prepared for the search. */
export interface Step {
  readonly operation: ClientOperation;
  /** The latest time at which it can take effect; infinite for an indeterminate operation. */
  readonly deadlineMs: number;
  readonly command: Command;
  readonly queued: readonly Command[];
  /** A bit for each key that it reads, writes or has watched. */
  readonly keys: bigint;
  /**
   * The transaction's number for a `WATCH` or its `EXEC`; the client's number for a blocking pop by a disconnected
   * client, or its undo; otherwise -1.
   */
  readonly transaction: number;
  /** The preceding pipelined operation of the same connection, which must take effect first. */
  readonly after: Step | undefined;
}

/** A synthetic command: a blocked client got no outcome, so the server may have popped elements and pushed them back. */
export const PUT_BACK = 'PUT BACK';

const BLOCKING_POPS: readonly string[] = ['BLPOP', 'BRPOP', 'BLMPOP', 'BZPOPMIN'];
const BLOCKING: readonly string[] = [...BLOCKING_POPS, 'BLMOVE'];

/** The sub-history of a set of keys. No operation or pipeline touches both these keys and others. */
export interface PartialHistory {
  readonly keys: readonly string[];
  /** The operations that certainly took effect, ordered by deadline. */
  readonly certain: readonly Step[];
  /** The indeterminate writes, ordered by request time. Indeterminate reads prove nothing. */
  readonly uncertain: readonly Step[];
}

/** An operation with all keys on which it depends. */
interface Relevant {
  readonly operation: ClientOperation;
  readonly outcome: Outcome;
  readonly keys: readonly string[];
  readonly transaction: number;
  readonly after: Relevant | undefined;
}

/**
 * Splits a history into parts that can be checked independently, because linearizability is local (M. Herlihy and J.
 * Wing, "Linearizability: A Correctness Condition for Concurrent Objects", 1990, theorem 1).
 *
 * @param history ordered by request time.
 * @param earlyMs how early a key may expire.
 */
export function splitHistory(history: readonly ClientOperation[], earlyMs: number): readonly PartialHistory[] {
  const relevant = relevantOperations(history);
  const groups = new KeyGroups();
  for (const { keys, after } of relevant) groups.join([...keys, ...(after?.keys ?? [])]);
  const parts = new Map<string, Relevant[]>();
  for (const each of relevant) {
    const group = groups.of(each.keys[0]!);
    parts.getOrInsertComputed(group, () => []).push(each);
  }
  return [...parts.values()].map(part => toPart(part, earlyMs));
}

function relevantOperations(history: readonly ClientOperation[]): readonly Relevant[] {
  const transactions = transactionsOf(history);
  const latest = new Map<string, Relevant>();
  const relevant: Relevant[] = [];
  for (const [number, operation] of history.entries()) {
    const { connection, command, queued, sentMs } = operation;
    const outcome = outcomeOf(operation);
    const transaction = transactions.get(operation);
    const isUnused = command[0] === 'WATCH' && transaction === undefined;
    const provesNothing = outcome === 'indeterminate' && command[0] !== 'WATCH' && isReading(operation);
    if (outcome === 'refused' || isUnused || provesNothing) continue;
    const previous = latest.get(connection);
    const isPipelined = previous !== undefined && previous.operation.repliedMs! >= sentMs;
    const each: Relevant = {
      operation,
      outcome,
      keys: command[0] === 'EXEC' ? [...queued.flatMap(keysOf), ...transaction!.watched] : keysOf(command),
      transaction: transaction?.number ?? (mayBePutBack(operation) ? number : -1),
      after: isPipelined ? previous : undefined,
    };
    if (each.keys.length === 0) continue;
    relevant.push(each);
    if (outcome === 'completed') latest.set(connection, each);
  }
  return relevant;
}

export function isReading({ command, queued }: ClientOperation): boolean {
  const [name] = command;
  return name === 'EXEC' ? queued.every(isRead) : name === 'WATCH' || isRead(command);
}

export function isBlocking([name]: Command): boolean {
  return BLOCKING.includes(name!);
}

function mayBePutBack(operation: ClientOperation): boolean {
  return outcomeOf(operation) === 'indeterminate' && BLOCKING_POPS.includes(operation.command[0]!);
}

interface Transaction {
  readonly number: number;
  readonly watched: readonly string[];
}

/** The transaction of each `EXEC`, and of each `WATCH` that an `EXEC` of its connection follows. */
function transactionsOf(history: readonly ClientOperation[]): ReadonlyMap<ClientOperation, Transaction> {
  const transactions = new Map<ClientOperation, Transaction>();
  const open = new Map<string, ClientOperation[]>();
  for (const [number, operation] of history.entries()) {
    const { connection, command } = operation;
    const watches = open.get(connection) ?? [];
    if (command[0] === 'WATCH' && outcomeOf(operation) !== 'refused') open.set(connection, [...watches, operation]);
    if (command[0] !== 'EXEC') continue;
    const watched = watches.flatMap(({ command }) => keysOf(command));
    const transaction = { number: watches.length > 0 ? number : -1, watched };
    for (const each of [...watches, operation]) transactions.set(each, transaction);
    open.delete(connection);
  }
  return transactions;
}

/** Union-find over keys. */
class KeyGroups {
  readonly #parents = new Map<string, string>();

  /** The representative of the key's set. */
  of(key: string): string {
    let root = key;
    for (let up = this.#parents.get(root); up !== undefined; up = this.#parents.get(root)) root = up;
    if (root !== key) this.#parents.set(key, root);
    return root;
  }

  join(keys: readonly string[]): void {
    const root = this.of(keys[0]!);
    for (const key of keys) {
      const other = this.of(key);
      if (other !== root) this.#parents.set(other, root);
    }
  }
}

function toPart(operations: readonly Relevant[], earlyMs: number): PartialHistory {
  const keys = [...new Set(operations.flatMap(each => each.keys))].sort();
  const bits = new Map(keys.map((key, i) => [key, 1n << BigInt(i)]));
  const completed = operations.filter(({ outcome }) => outcome === 'completed').map(({ operation }) => operation);
  const seen = JSON.stringify(completed.map(({ reply }) => reply));
  const observations = firstObservations(operations, completed);
  const steps = new Map<Relevant, Step>();
  for (const each of operations) {
    const { operation, outcome, transaction, after } = each;
    const simplify = (command: Command): Command =>
      outcome === 'completed' ? command : withoutUnseenValues(command, seen);
    steps.set(each, {
      operation,
      deadlineMs:
        outcome === 'completed' ? operation.repliedMs! : (observations.get(operation) ?? Number.POSITIVE_INFINITY),
      command: hasTimedOut(operation) ? withoutElements(operation) : simplify(operation.command),
      queued: operation.queued.map(simplify),
      keys: maskOf(each.keys, bits),
      transaction,
      after: after && steps.get(after)!,
    });
  }
  const isCertain = ({ deadlineMs }: Step): boolean => deadlineMs < Number.POSITIVE_INFINITY;
  const own = [...steps.values()];
  const returns = own.flatMap(step => (mayBePutBack(step.operation) ? { ...step, command: [PUT_BACK] } : []));
  const uncertain = [...own.filter(step => !isCertain(step)), ...returns, ...expiriesAfter(operations, bits, earlyMs)];
  return {
    keys,
    certain: own.filter(isCertain).sort((a, b) => a.deadlineMs - b.deadlineMs),
    uncertain: uncertain.sort((a, b) => a.operation.sentMs - b.operation.sentMs),
  };
}

/** Adds a synthetic expiry event for each `PEXPIRE`. It may happen arbitrarily late. */
function expiriesAfter(operations: readonly Relevant[], bits: ReadonlyMap<string, bigint>, earlyMs: number): Step[] {
  const commands = operations.flatMap(({ operation: { command, queued } }) => [command, ...queued]);
  const copies = commands.filter(([name]) => name === 'RENAME' || name === 'COPY');
  return operations.flatMap(({ operation }) => {
    const { connection, command, queued, sentMs } = operation;
    const expiring = [command, ...queued].filter(([name]) => name === 'PEXPIRE');
    return expiring.map(([, key, ms]) => {
      const keys = withCopies(key!, copies);
      const expired = ['EXPIRED', ms!, ...keys];
      const atMs = sentMs + Math.max(0, Number(ms) - earlyMs);
      return {
        operation: { connection, command: expired, queued: [], sentMs: atMs, repliedMs: undefined, reply: undefined },
        deadlineMs: Number.POSITIVE_INFINITY,
        command: expired,
        queued: [],
        keys: maskOf(keys, bits),
        transaction: -1,
        after: undefined,
      };
    });
  });
}

/** The key and all keys to which its value and TTL may have been copied. */
function withCopies(key: string, copies: readonly Command[]): readonly string[] {
  const keys = new Set([key]);
  // Iterating a set also visits elements added meanwhile.
  for (const each of keys) for (const [, from, to] of copies) if (from === each) keys.add(to!);
  return [...keys];
}

function maskOf(keys: readonly string[], bits: ReadonlyMap<string, bigint>): bigint {
  return keys.reduce((mask, key) => mask | bits.get(key)!, 0n);
}

function hasTimedOut({ command, reply }: ClientOperation): boolean {
  return reply === null && isBlocking(command);
}

/** As in Redis, the client may have blocked before a key got a value of another type. */
function withoutElements({ command }: ClientOperation): Command {
  const [name] = command;
  const keys = name === 'BLMOVE' ? command.slice(1, 2) : keysOf(command);
  return ['NOTHING', name === 'BZPOPMIN' ? 'zset' : 'list', ...keys];
}

const TRACEABLE = /<[^<>]*>/g;

/**
 * The time at which a reply first showed each indeterminate write, which must have taken effect by then. This holds for
 * values in angle brackets that are written once, since no other commands can produce them.
 */
function firstObservations(
  operations: readonly Relevant[],
  completed: readonly ClientOperation[],
): ReadonlyMap<ClientOperation, number> {
  const writers = new Map<string, ClientOperation | undefined>();
  for (const { operation } of operations) {
    for (const value of [operation.command, ...operation.queued].flat()) {
      if (/^<[^<>]*>$/.test(value)) writers.set(value, writers.has(value) ? undefined : operation);
    }
  }
  const observations = new Map<ClientOperation, number>();
  for (const { reply, repliedMs } of completed) {
    for (const [value] of JSON.stringify(reply).matchAll(TRACEABLE)) {
      const writer = writers.get(value);
      if (writer !== undefined) observations.set(writer, Math.min(repliedMs!, observations.get(writer) ?? repliedMs!));
    }
  }
  return observations;
}

/**
 * Replaces each value that appears in no reply with zero bytes. Clients can tell such values apart only by length, so
 * their writes become interchangeable and the search tries just one.
 */
function withoutUnseenValues(command: Command, seen: string): Command {
  return command.map((argument, i) => {
    if (!isValueAt(command, i) || Number.isInteger(Number(argument)) || seen.includes(argument)) return argument;
    return '\0'.repeat(argument.length);
  });
}

function isValueAt([name]: Command, i: number): boolean {
  if (name === 'SET' || name === 'APPEND') return i === 2;
  if (name === 'LPUSH' || name === 'RPUSH') return i >= 2;
  if (name === 'XADD') return i === 4;
  if (name === 'HSET' || name === 'MSETEX') return i >= 3 && i % 2 === 1;
  return (name === 'MSET' || name === 'MSETNX') && i > 0 && i % 2 === 0;
}
