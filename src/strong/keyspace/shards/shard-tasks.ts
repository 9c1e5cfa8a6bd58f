import { errorIn, isErrorReply } from '../../../protocol/resp/encoded-reply.ts';
import { internalRequest } from '../../machine/requests/internal-request.ts';
import { type Argument, commandOf } from '../../machine/shards/shard-commands.ts';
import type { ShardId } from '../../machine/shards/shard-map.ts';
import type { ShardSet } from './shard-set.ts';

/** Sequential code that waits for callbacks, as an async function would. Cores have no promises. */
export type Task<T> = Generator<(resume: () => void) => void, T, void>;

/** Ends a task that has met an expected failure, such as a shard without a leader. */
export class TaskError extends Error {
  override readonly name = 'TaskError';
}

/** @param done gets the message of a `TaskError`. */
export function runTask(task: Task<void>, done: (problem: string | undefined) => void): void {
  let step: ReturnType<typeof task.next>;
  try {
    step = task.next();
  } catch (error) {
    if (error instanceof TaskError) return done(error.message);
    throw error;
  }
  if (step.done) done(undefined);
  else step.value(() => runTask(task, done));
}

/** Waits for a callback, which must be called once. */
export function* resultOf<T>(begin: (done: (result: T) => void) => void): Task<T> {
  let result!: T;
  yield resume =>
    begin(value => {
      result = value;
      resume();
    });
  return result;
}

/** Runs a task for each of one or more shards, concurrently. @returns what `runTask` has reported for each. */
export function runForEach(
  ids: readonly ShardId[],
  taskOf: (id: ShardId) => Task<void>,
): Task<ReadonlyMap<ShardId, string | undefined>> {
  return resultOf(done => {
    const problems = new Map<ShardId, string | undefined>();
    for (const id of ids)
      runTask(taskOf(id), problem => problems.set(id, problem).size === ids.length && done(problems));
  });
}

/**
 * Runs an internal command in a shard, at most once.
 *
 * @param kind an `ordered read` goes through the log, and so follows the entries that the leader has proposed.
 * @throws TaskError for an error reply.
 */
export function* call(
  shards: ShardSet,
  id: ShardId,
  kind: 'read' | 'ordered read' | 'write',
  ...args: readonly Argument[]
): Task<Buffer> {
  const shard = shards.get(id);
  if (shard === undefined) throw new TaskError(`shard ${id} has been retired`);
  const reply = yield* resultOf<Buffer>(done => {
    const request = internalRequest(kind === 'write' ? kind : 'read', 0, commandOf(...args), done);
    shard.batcher.submit({ ...request, usesLog: kind === 'ordered read' });
  });
  if (shards.get(id) === undefined) throw new TaskError(`shard ${id} has been retired`);
  if (isErrorReply(reply)) throw new TaskError(`shard ${id}: ${errorIn(reply)!.replace(/^\w+ /, '')}`);
  return reply;
}
