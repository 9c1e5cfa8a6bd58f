import { keyId } from '../checkers/stored-key.ts';
import { describeOperation, type Operation, type OperationOutcome } from './operation.ts';
import type { StringRequest } from './string-requests.ts';

/** Observes operations as they happen. Each call is one point in the sequence of invocations and completions. */
export interface OperationObserver {
  began(operation: Operation): void;
  ended(operation: Operation): void;
}

/** Operations retained per key for violation reports. Checkers do not use them. */
const MAX_OPERATIONS_PER_KEY = 300;

/** Records every operation as its client saw it, numbers invocations and completions, and notifies the checkers. */
export class History {
  readonly #observers: readonly OperationObserver[];
  readonly #byKey = new Map<string, Operation[]>();
  /** The current position in the sequence of invocations and completions. */
  order = 0;

  constructor(observers: readonly OperationObserver[]) {
    this.#observers = observers;
  }

  begin(
    client: number,
    node: string,
    db: number,
    request: StringRequest,
    nowMs: number,
    connection = String(client),
  ): Operation {
    const { command, keys, values, ttlMs, amount = 0 } = request;
    const operation: Operation = {
      client,
      connection,
      db,
      command,
      keys,
      values,
      ttlMs,
      amount,
      node,
      startMs: nowMs,
      startOrder: ++this.order,
      endMs: Number.POSITIVE_INFINITY,
      endOrder: Number.POSITIVE_INFINITY,
      outcome: undefined,
      found: [],
      applied: true,
      error: '',
    };
    for (const { id } of keys) this.#remember(id, operation);
    for (const observer of this.#observers) observer.began(operation);
    return operation;
  }

  /** Completes an operation. The caller has set its result fields. */
  end(operation: Operation, outcome: OperationOutcome, nowMs: number): void {
    operation.outcome = outcome;
    operation.endMs = nowMs;
    const order = ++this.order;
    if (outcome === 'ok') operation.endOrder = order;
    for (const observer of this.#observers) observer.ended(operation);
  }

  /** The latest operations on the key, each as a line with its virtual start time in milliseconds. */
  linesOf(db: number, key: string): readonly (readonly [atMs: number, line: string])[] {
    const operations = this.#byKey.get(keyId(db, key)) ?? [];
    return operations.map(operation => [operation.startMs, describeOperation(operation)]);
  }

  #remember(id: string, operation: Operation): void {
    const operations = this.#byKey.get(id);
    if (operations === undefined) this.#byKey.set(id, [operation]);
    else if (operations.push(operation) > 2 * MAX_OPERATIONS_PER_KEY) operations.splice(0, MAX_OPERATIONS_PER_KEY);
  }
}
