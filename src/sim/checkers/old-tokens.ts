import { SimulatedClient } from '../simulated-client.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import type { SimKey } from './stored-key.ts';

/** One in this many tokens is kept, and at most this many of them. */
const [TOKENS_PER_SAMPLE, MAX_SAMPLES] = [20, 100];
/** Long enough for the floors of the ring to rise, and for two surveys of a mirror. */
const BOUND_MS = 60_000;
const RETRY_MS = 500;

/**
 * Checks that no `STALE` lasts. When all faults have healed, a connection that resumes any token of the run, on any
 * node, comes to read every key. It keeps its session through the errors that tell of lost writes.
 */
export class OldTokens {
  readonly #world: VirtualWorld;
  readonly #samples: { readonly db: number; readonly token: string }[] = [];
  #count = 0;

  constructor(world: VirtualWorld) {
    this.#world = world;
  }

  add(db: number, token: string): void {
    if (++this.#count % TOKENS_PER_SAMPLE === 0 && this.#samples.length < MAX_SAMPLES)
      this.#samples.push({ db, token });
  }

  check(keys: readonly SimKey[]): void {
    const world = this.#world;
    const members = world.machines.intendedMembers();
    for (const [i, { db, token }] of this.#samples.entries()) {
      const process = world.machines.at(members[i % members.length]!)!;
      const client = new SimulatedClient(process.name, db, {
        processOf: () => process,
        passUntil: (holds, boundMs) => world.passUntil(holds, boundMs) !== undefined,
      });
      const names = keys.filter(key => key.db === db).map(({ name }) => name);
      const error =
        this.#lastingErrorOf(client, ['COTERIE', 'SESSION', token]) ?? this.#lastingErrorOf(client, ['MGET', ...names]);
      if (world.isDone) return;
      if (error === undefined) continue;
      const what = `${BOUND_MS} ms after the last fault, a token of db ${db} gets from ${process.name}: ${error}`;
      world.report({ kind: 'lasting-stale', what });
    }
  }

  #lastingErrorOf(client: SimulatedClient, command: readonly string[]): string | undefined {
    const world = this.#world;
    for (const untilMs = world.time.nowMs + BOUND_MS; ; world.pass(RETRY_MS)) {
      try {
        client.call(...command);
        return undefined;
      } catch (error) {
        if (world.isDone || world.time.nowMs >= untilMs) return (error as Error).message;
      }
    }
  }
}
