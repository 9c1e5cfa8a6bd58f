import { codeOf, outcomeOf, type PartialHistory, PUT_BACK, type Step } from './linearizability-history.ts';
import { ModelRedis } from './linearizability-model.ts';
import type { Reply } from './redis-commands/command.ts';

/** Heuristic penalties of the best-first search, in units of explained operations. They affect only its speed. */
export interface SearchPenalties {
  /** For each uncertain operation that has taken effect. */
  readonly uncertain: number;
  /** For each reply that was possible earlier and no longer is. */
  readonly missed: number;
}

/**
 * Searches for a linearization: J. Wing and C. Gong, "Testing and Verifying Concurrent Objects", 1993, with the
 * memoization from G. Lowe, "Testing for Linearizability", 2017.
 *
 * A configuration is a set of linearized operations and the resulting state. Any operation sent before the earliest
 * outstanding deadline may come next, if the model gives the reply that its client got. A deadline is usually the
 * arrival of the reply.
 *
 * The search is best-first, by the number of replies explained. Uncertain operations are penalised, because enough of
 * them explain almost any state, so other orders of the certain ones are tried first. A reply that is no longer
 * possible is penalised too: it probably had to come earlier.
 *
 * Four rules prune the search without losing any linearization.
 *
 * 1. Operations without a common key commute. So only those are tried that share a key, directly or transitively, with
 *    the operation that has the earliest deadline.
 * 2. An uncertain operation can be delayed arbitrarily. So it is followed by a certain one that shares a key with it,
 *    or with another uncertain one in between.
 * 3. An uncertain operation need not take effect. So a configuration is skipped if a visited one has the same state,
 *    the same certain operations and a subset of its uncertain ones.
 * 4. An operation that gives its reply and changes nothing is linearized immediately.
 */
export class LinearizabilitySearch {
  readonly #history: PartialHistory;
  /** For each certain operation: those that were sent before its deadline and have a later one, itself included. */
  readonly #concurrent: readonly (readonly number[])[];
  readonly #positions: ReadonlyMap<Step, number>;
  /** For each uncertain operation: the text of its commands. Operations with equal texts are interchangeable. */
  readonly #kinds: readonly string[];
  /** The sets of uncertain operations with which a configuration was visited. */
  readonly #visited = new Map<string, bigint[]>();
  readonly #penalties: SearchPenalties;
  readonly #tasks: TaskQueue;
  #stepsLeft: number;
  /** The operation that no order explains, once `run` has returned false. */
  obstacle: Obstacle = { position: -1, replies: [] };

  constructor(history: PartialHistory, penalties: SearchPenalties, maxSteps: number) {
    this.#history = history;
    this.#penalties = penalties;
    this.#tasks = new TaskQueue(penalties);
    this.#stepsLeft = maxSteps;
    this.#concurrent = concurrentOperations(history.certain);
    this.#positions = new Map(history.certain.map((step, i) => [step, i]));
    this.#kinds = history.uncertain.map(({ command, queued, transaction }) =>
      JSON.stringify([command, queued, transaction]),
    );
  }

  /** @returns whether a linearization exists, or undefined if the step budget ran out. */
  run(): boolean | undefined {
    const start = { first: 0, ahead: [], happened: 0n, uncertain: 0, state: ModelRedis.empty(), due: [] };
    if (this.#reach(this.#takeFreeMoves(start, []))) return true;
    for (let task = this.#tasks.take(); task !== undefined; task = this.#tasks.take()) {
      if (this.#stepsLeft <= 0) return undefined;
      for (const next of this.#successors(task)) if (this.#reach(next)) return true;
    }
    return false;
  }

  /** @returns whether the configuration explains everything. */
  #reach(configuration: Configuration): boolean {
    if (configuration.first === this.#history.certain.length) return true;
    if (this.#isNew(configuration)) this.#tasks.add(configuration, 'first');
    return false;
  }

  /** Rule 3. @returns false if a visited configuration subsumes this one. */
  #isNew({ first, ahead, happened, state, due }: Configuration): boolean {
    const current = `${first} ${ahead.join()} ${state.fingerprint(this.#history.keys)}`;
    const isCovered = (by: bigint): boolean => (by & happened) === by;
    if (this.#visited.get(current)?.some(isCovered)) return false;
    const key = due.length === 0 ? current : `${current} ${[...due].sort().join()}`;
    const sets = this.#visited.get(key);
    if (sets === undefined) this.#visited.set(key, [happened]);
    else if (sets.some(isCovered)) return false;
    else sets.push(happened);
    return true;
  }

  /** The configurations after one more operation of the task's kind. Queues the next kind for later. */
  #successors({ from, tries }: Task): readonly Configuration[] {
    const moves = from.moves.filter(({ step }) => isDue(from, step));
    if (tries === 'first') {
      this.#tasks.add(from, 'certain');
      return moves.filter(({ position }) => position === from.first).map(move => this.#complete(from, move));
    }
    const { certain, uncertain } = this.#history;
    const loose = this.#uncertainCandidates(from);
    const open = [...this.#openAt(from).map(i => certain[i]!), ...loose.map(i => uncertain[i]!)];
    const relevant = this.#relevant(from, open);
    if (tries === 'uncertain') {
      return loose
        .filter(i => relevant.has(uncertain[i]!) && this.#isInOrder(from, uncertain[i]!))
        .map(i => this.#applyUncertain(from, i));
    }
    this.#tasks.add(from, 'uncertain');
    return moves
      .filter(({ position, step }) => position !== from.first && relevant.has(step))
      .map(move => this.#complete(from, move));
  }

  #complete(from: Configuration, { position, state }: Move): Configuration {
    return this.#takeFreeMoves({ ...from, ...advance(from, position), state, due: [] }, possibleAt(from));
  }

  #applyUncertain(from: Configuration, position: number): Configuration {
    const step = this.#history.uncertain[position]!;
    const isDirect = (step.keys & this.#history.certain[from.first]!.keys) !== 0n;
    const state = from.state.copy();
    this.#run(step, state);
    const next = {
      ...from,
      happened: from.happened | (1n << BigInt(position)),
      uncertain: from.uncertain + (isDirect ? 1 : 2),
      state,
      due: [...from.due.filter(keys => (keys & step.keys) === 0n), step.keys],
    };
    return this.#takeFreeMoves(next, possibleAt(from));
  }

  /** Rule 4. @param possible the operations whose replies were possible before. */
  #takeFreeMoves(current: SearchState, possible: readonly number[]): Configuration {
    let at = current;
    let moves = this.#movesFrom(at);
    for (;;) {
      const free = moves.filter(({ step, state }) => !state.isChanged && isDue(at, step));
      if (free.length === 0) break;
      for (const { position } of free) at = { ...at, ...advance(at, position), due: [] };
      moves = this.#movesFrom(at);
    }
    const unanswered = possible.filter(i => !hasHappened(at, i) && !moves.some(({ position }) => position === i));
    const { uncertain, missed } = this.#penalties;
    const score = at.first + at.ahead.length - uncertain * at.uncertain - missed * unanswered.length;
    return { ...at, moves, missed: unanswered, score };
  }

  /** The certain operations that may be next and give the right reply. */
  #movesFrom(current: SearchState): readonly Move[] {
    const moves: Move[] = [];
    for (const position of this.#openAt(current)) {
      const step = this.#history.certain[position]!;
      if (!this.#isInOrder(current, step)) continue;
      const state = current.state.copy();
      const reply = this.#run(step, state);
      if (isExplained(step, reply, state)) moves.push({ position, step, state });
      else if (position === current.first) this.#recordObstacle(position, reply);
    }
    return moves;
  }

  /** The certain operations that may take effect before the first deadline. */
  #openAt({ first, ahead }: SearchState): readonly number[] {
    return this.#concurrent[first]?.filter(i => !ahead.includes(i)) ?? [];
  }

  #run({ command, queued, transaction }: Step, state: ModelRedis): Reply {
    this.#stepsLeft--;
    const [name, ...args] = command;
    if (name === 'WATCH') return state.watch(transaction, args);
    if (name === 'EXEC') return state.exec(transaction, queued);
    if (transaction === -1) return state.run(command);
    if (name !== PUT_BACK) return state.take(transaction, command);
    state.putBack(transaction);
    return null;
  }

  #recordObstacle(position: number, reply: Reply): void {
    if (position < this.obstacle.position) return;
    if (position > this.obstacle.position) this.obstacle = { position, replies: [] };
    const { replies } = this.obstacle;
    if (!replies.some(other => isSame(other, reply))) replies.push(reply);
  }

  /** The uncertain operations that may happen before the first deadline, one of each kind. */
  #uncertainCandidates(current: SearchState): readonly number[] {
    const { certain, uncertain } = this.#history;
    const untilMs = certain[current.first]!.deadlineMs;
    const found = new Map<string, number>();
    for (const [i, step] of uncertain.entries()) {
      if (step.operation.sentMs > untilMs) break;
      if (((current.happened >> BigInt(i)) & 1n) === 1n) continue;
      const other = found.get(this.#kinds[i]!);
      if (other === undefined || !this.#isInOrder(current, uncertain[other]!)) found.set(this.#kinds[i]!, i);
    }
    return [...found.values()];
  }

  /**
   * Rules 1 and 2: the operations that can influence the one with the earliest deadline or, after an uncertain
   * operation, those that can justify it.
   *
   * @param open all operations that may take effect before the earliest deadline.
   */
  #relevant(current: SearchState, open: readonly Step[]): ReadonlySet<Step> {
    const reasons = open.filter(step => current.due.some(keys => (keys & step.keys) !== 0n));
    const found = new Set(current.due.length === 0 ? [this.#history.certain[current.first]!] : reasons);
    for (const step of found) {
      if (!this.#isInOrder(current, step)) found.add(step.after!);
      for (const other of open) if ((other.keys & step.keys) !== 0n) found.add(other);
    }
    return found;
  }

  /** Whether the previous operation of the connection has taken effect. */
  #isInOrder(current: SearchState, { after }: Step): boolean {
    return after === undefined || hasHappened(current, this.#positions.get(after)!);
  }
}

interface SearchState {
  /** The position of the first certain operation, in the order of deadlines, that has not taken effect. */
  readonly first: number;
  /** The positions of later operations that have taken effect, ascending. */
  readonly ahead: readonly number[];
  /** A bit mask of the uncertain operations that have taken effect. */
  readonly happened: bigint;
  /**
   * The count of `happened`. An operation counts twice if it shared no key with the one that had the earliest deadline.
   */
  readonly uncertain: number;
  readonly state: ModelRedis;
  /** Rule 2: the keys of each uncertain operation that no later operation has touched yet. */
  readonly due: readonly bigint[];
}

interface Configuration extends SearchState {
  readonly moves: readonly Move[];
  /** The operations whose replies were possible earlier and are not now. */
  readonly missed: readonly number[];
  readonly score: number;
}

/** A certain operation that can be next, and the resulting state. */
interface Move {
  readonly position: number;
  readonly step: Step;
  readonly state: ModelRedis;
}

function possibleAt({ moves, missed }: Configuration): readonly number[] {
  return [...missed, ...moves.map(({ position }) => position)];
}

/** Rule 2: whether the certain operation may be next. */
function isDue({ due }: SearchState, step: Step): boolean {
  return due.every(keys => (keys & step.keys) !== 0n);
}

function hasHappened({ first, ahead }: SearchState, position: number): boolean {
  return position < first || ahead.includes(position);
}

/** Adds a certain operation to those that have taken effect. */
function advance({ first, ahead }: SearchState, position: number): Pick<SearchState, 'first' | 'ahead'> {
  if (position !== first) return { first, ahead: [...ahead, position].sort((a, b) => a - b) };
  let passed = 0;
  while (ahead[passed] === first + 1 + passed) passed++;
  return { first: first + 1 + passed, ahead: ahead.slice(passed) };
}

/** The furthest operation at which every order fails. */
export interface Obstacle {
  /** Its index in deadline order. */
  readonly position: number;
  /** What Redis would have replied, one for each possible state. */
  readonly replies: Reply[];
}

interface Task {
  readonly from: Configuration;
  /** The operations to try next: the one with the first deadline, the other certain ones, or uncertain ones. */
  readonly tries: 'first' | 'certain' | 'uncertain';
}

/** A priority queue of tasks: highest score first, LIFO among equals. */
class TaskQueue {
  readonly #tasks = new Map<number, Task[]>();
  readonly #penalties: Readonly<Record<Task['tries'], number>>;
  #best = 0;

  constructor({ uncertain }: SearchPenalties) {
    this.#penalties = { first: 0, certain: 1, uncertain };
  }

  add(from: Configuration, tries: Task['tries']): void {
    const score = from.score - this.#penalties[tries];
    this.#tasks.getOrInsertComputed(score, () => []).push({ from, tries });
    this.#best = Math.max(this.#best, score);
  }

  take(): Task | undefined {
    while (this.#tasks.size > 0) {
      const task = this.#tasks.get(this.#best)?.pop();
      if (task !== undefined) return task;
      this.#tasks.delete(this.#best--);
    }
    return undefined;
  }
}

function concurrentOperations(certain: readonly Step[]): readonly (readonly number[])[] {
  const concurrent: number[][] = certain.map(() => []);
  for (const [i, { operation }] of certain.entries()) {
    for (let j = i; j >= 0 && certain[j]!.deadlineMs >= operation.sentMs; j--) concurrent[j]!.push(i);
  }
  return concurrent;
}

/** An operation without a reply is certain only because a client saw its value, so it must have changed something. */
function isExplained({ operation }: Step, reply: Reply, state: ModelRedis): boolean {
  return outcomeOf(operation) === 'indeterminate' ? state.isChanged : isSame(reply, operation.reply!);
}

/** Errors are compared by code only. */
function isSame(a: Reply, b: Reply): boolean {
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((each, i) => isSame(each, b[i]));
  return a === b || (codeOf(a) !== undefined && codeOf(a) === codeOf(b));
}
