import { WorkingMemory } from '../../../src/lib/working-memory.ts';
import { HeldMessages } from '../../../src/node/pubsub/held-messages.ts';

/** The `HeldMessages` of a node without a cluster, which holds nothing. */
export function noHolding(): HeldMessages {
  return new HeldMessages({
    clock: { wallMs: () => 0, monotonicMs: () => 0 },
    log: { info() {}, warn() {}, error() {} },
    workingMemory: new WorkingMemory(),
    timeoutMs: 1_000,
    cluster: () => undefined,
    soon: action => action(),
  });
}
