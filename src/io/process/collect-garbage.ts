import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

type Flavor = 'regular' | 'last-resort';
type Collect = (options: { type: 'major' | 'minor'; execution: 'sync'; flavor?: Flavor }) => void;

let exposed: Collect | undefined;

function collector(): Collect {
  if (exposed !== undefined) return exposed;
  // The flag takes effect in contexts that are created afterwards.
  setFlagsFromString('--expose-gc');
  exposed = runInNewContext('gc') as Collect;
  // V8 rejects cached code while the flag is set.
  setFlagsFromString('--no-expose-gc');
  return exposed;
}

/** Runs a full garbage collection. */
export function collectGarbage(flavor: Flavor): void {
  collector()({ type: 'major', execution: 'sync', flavor });
  // A background thread frees dead buffers, which may take long on a busy machine. The next collection waits for it.
  collectYoungGarbage();
}

/** Collects the young generation. That takes time only for the objects in it that are still in use. */
export function collectYoungGarbage(): void {
  collector()({ type: 'minor', execution: 'sync' });
}
