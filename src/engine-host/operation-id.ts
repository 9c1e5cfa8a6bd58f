import type { Actors } from '../cluster/clocks/actors.ts';

/** The first ids of processes are random multiples of this, so ids that are closer are of the same process. */
const ID_SPACING = 2 ** 20;

/** This process's first operation id. It depends on the actor, so that a late response from before a restart matches none. */
export function firstOperationId({ actors, actor }: { readonly actors: Actors; readonly actor: string }): number {
  return actors.wordOf(actors.intern(actor)) * ID_SPACING + 1;
}

/** Whether a peer's request is a duplicate of its latest one, or was overtaken by it. */
export function isStaleOperationId(id: number, latestId: number | undefined): boolean {
  return latestId !== undefined && id <= latestId && latestId - id < ID_SPACING;
}
