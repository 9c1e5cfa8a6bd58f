import type { Reply, Request } from '../resp-client.ts';
import { type Fence, SHARED_FENCES } from './fence.ts';
import { commandsOf, outcomeOf, RetryableError, type Step } from './restore-step.ts';

/**
 * Sends batches through a fence, so that they can be retried after `INDETERMINATE`. A batch that must not run twice
 * leaves its number as a mark, which its retry finds.
 */
export class FencedSender {
  readonly fence: Fence;
  #batches = 0;
  /** The first step of the last batch, by which a retry is recognized. */
  #firstStep: Step | undefined;

  constructor(fence: Fence) {
    this.fence = fence;
  }

  /** @param db the selected database. @returns the outcome of each step. @throws Failure */
  async send(steps: readonly Step[], db: number): Promise<readonly Reply[]> {
    const first = steps[0]!;
    if (first !== this.#firstStep) this.#batches++;
    this.#firstStep = first;
    // Clients cause most aborts, so there is nothing to wait for.
    for (const _ of SHARED_FENCES) {
      const outcomes = await this.#attempt(steps, db);
      if (outcomes !== undefined) return outcomes;
    }
    return steps.map(() => new RetryableError('that a watched key has changed'));
  }

  /** @returns undefined if the batch was aborted. */
  async #attempt(steps: readonly Step[], db: number): Promise<readonly Reply[] | undefined> {
    const first = steps[0]!;
    const forAll = (outcome: Reply): readonly Reply[] => steps.map(() => outcome);
    const mark = first.runsOnce ? String(this.#batches) : undefined;
    const found = await this.fence.watch(db);
    if (found instanceof Error) return forAll(retryableIfUnknown(found));
    if (found === mark) return ['OK'];
    const commands = steps.map(commandsOf);
    const commit = await this.fence.commit(db, commands.flat(), { mark });
    if (commit.kind === 'aborted') return undefined;
    if (commit.kind === 'failed') {
      if (!first.freesMemory || !commit.error.message.startsWith('OOM '))
        return forAll(retryableIfUnknown(commit.error));
      await this.#freeMemory(commands.flat(), db);
      return forAll(new RetryableError(commit.error.message));
    }
    if (commit.fenceError !== undefined) return forAll(commit.fenceError);
    let end = 0;
    return commands.map(({ length }) => {
      end += length;
      return outcomeOf(commit.replies.slice(end - length, end));
    });
  }

  /** The outcome does not matter, because the step is retried in full. */
  async #freeMemory(commands: readonly Request[], db: number): Promise<void> {
    if (!((await this.fence.watch(db)) instanceof Error)) await this.fence.commit(db, commands, { isBare: true });
  }
}

function retryableIfUnknown(error: Error): Error {
  return error.message.startsWith('INDETERMINATE ') ? new RetryableError(error.message) : error;
}
