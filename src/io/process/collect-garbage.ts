import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

type Flavor = 'regular' | 'last-resort';

let collect: ((options: { type: 'major' | 'minor'; execution: 'sync'; flavor?: Flavor }) => void) | undefined;

/** Runs a full garbage collection. */
export function collectGarbage(flavor: Flavor): void {
  if (collect === undefined) {
    // The flag takes effect in contexts that are created afterwards.
    setFlagsFromString('--expose-gc');
    collect = runInNewContext('gc');
  }
  collect!({ type: 'major', execution: 'sync', flavor });
  // A background thread frees dead buffers, which may take long on a busy machine. The next collection waits for it.
  collect!({ type: 'minor', execution: 'sync' });
}
