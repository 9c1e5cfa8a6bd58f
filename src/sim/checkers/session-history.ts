import { LOST } from '../../dynamo/sessions/witness-search.ts';
import { isLocal, SIMULATED_KEYSPACES } from '../options.ts';
import type { Report } from '../violation.ts';
import type { OperationObserver } from '../workloads/history.ts';
import { isRead, type Operation } from '../workloads/operation.ts';
import type { ClientOperation, Reply } from './linearizability.ts';
import { findSessionViolation } from './session-guarantees.ts';

/** Records the reply to a command. */
type Replied = (reply: Reply, repliedMs: number) => void;

/** Keeps replies that arrive together in order: a token does not cover the replies that follow it. */
const TIE_BREAK_MS = 1e-7;

/** This round's client histories for each keyspace with session guarantees. */
export class SessionHistory implements OperationObserver {
  readonly #histories = new Map<number, ClientOperation[]>();
  readonly #isCausal = new Map<number, boolean>();
  readonly #replied = new Map<Operation, Replied>();
  /** The connections that were told of a loss. Their pipelined commands may go back. */
  readonly #afterLoss = new Set<string>();

  readonly #evicts: boolean;
  #lastReplyMs = 0;

  constructor(evicts = false, hasRegions = false) {
    this.#evicts = evicts;
    for (const { db, policy, sloppy, readRepair } of SIMULATED_KEYSPACES) {
      if (policy === 'quorum' && (sloppy || readRepair !== 'blocking')) continue;
      this.#histories.set(db, []);
      this.#isCausal.set(db, policy === 'quorum' ? !(hasRegions && isLocal(db)) : policy !== 'eventual');
    }
  }

  begin(db: number, connection: string, command: readonly string[], sentMs: number): Replied {
    const history = this.#histories.get(db);
    if (history === undefined) return () => {};
    const index = history.length;
    const sent = { connection, command, queued: [], sentMs };
    history.push({ ...sent, repliedMs: undefined, reply: undefined });
    return (reply, repliedMs) => {
      if (this.#afterLoss.has(connection)) return;
      this.#lastReplyMs = Math.max(repliedMs, this.#lastReplyMs + TIE_BREAK_MS);
      // The reply may come in the next round.
      if (history[index]?.command === command) history[index] = { ...sent, repliedMs: this.#lastReplyMs, reply };
    };
  }

  began(operation: Operation): void {
    const { db, connection, startMs } = operation;
    this.#replied.set(operation, this.begin(db, connection, commandOf(operation), startMs));
  }

  ended(operation: Operation): void {
    if (operation.error?.startsWith(LOST)) this.#afterLoss.add(operation.connection);
    if (operation.outcome === 'ok') this.#replied.get(operation)!(replyOf(operation), operation.endMs);
    this.#replied.delete(operation);
  }

  /** Checks the round, in which every operation has completed, and starts the next. */
  check(report: Report): void {
    for (const [db, history] of this.#histories) {
      const seen = findSessionViolation(history, this.#isCausal.get(db)!, this.#evicts);
      history.length = 0;
      if (seen !== undefined) report({ kind: 'step-back', what: `in db ${db} ${seen}` });
    }
  }
}

function commandOf({ command, keys, values }: Operation): readonly string[] {
  const names = keys.map(({ name }) => name);
  switch (command) {
    case 'px':
    case 'nx':
      return ['set', names[0]!, values[0]!, command];
    case 'mset':
      return [command, ...names.flatMap((name, i) => [name, values[i]!])];
    case 'set':
      return [command, names[0]!, values[0]!];
    case 'flushdb':
      return ['del', ...names];
    default:
      return [command, ...names];
  }
}

function replyOf(operation: Operation): Reply {
  const { command, found, applied } = operation;
  if (isRead(operation)) {
    const values = found.map(value => value ?? null);
    return command === 'mget' ? values : values[0]!;
  }
  if (command === 'del') return applied ? 1 : 0;
  return applied ? 'OK' : null;
}
