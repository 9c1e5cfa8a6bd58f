import type { Workload } from '../load.ts';
import { outcomeOf, STRONG } from '../outcome.ts';
import { shown, succeeded } from '../resp.ts';
import { times } from '../rng.ts';
import { SHARED } from '../stage.ts';
import { Finding } from '../watchdog.ts';
import { StagedWorkload } from './staged-workload.ts';

const PAUSE_MS = 100;
const DOCUMENTS = 2_000;
const WRITES_PER_STEP = 10;
const PREFIX = `${SHARED}document:`;
const DEFINITION = `PREFIX 1 ${PREFIX} SCHEMA text TEXT step TAG n NUMERIC v VECTOR HNSW 6 TYPE UINT8 DIM 8 DISTANCE_METRIC L2`;

/** Rewrites documents with terms and vectors that never return, abandons cursors, and keeps replacing one of two indexes. */
export class IndexChurn extends StagedWorkload implements Workload {
  readonly name = 'index churn';
  #steps = 0;

  async step(): Promise<void> {
    const step = this.#steps++;
    const index = this.rng.pick(['lasting', 'replaced']);
    const writes = times(WRITES_PER_STEP, i => {
      const n = WRITES_PER_STEP * step + i;
      return `HSET ${PREFIX}${n % DOCUMENTS} text word${n}-written step ${step} n ${n} v ${String(n).padStart(8, '0')}`;
    });
    const dropped = step % 50 === 0 ? ['FT.DROPINDEX replaced'] : [];
    const cursor = `FT.AGGREGATE ${index} *=>[KNN\t20\t@v\t$v] PARAMS 2 v 00000000 DIALECT 2 WITHCURSOR COUNT 1 MAXIDLE 1000`;
    const replies = await this.#send([...dropped, `FT.CREATE ${index} ${DEFINITION}`, cursor, ...writes]);
    const [found] = await this.#send([`FT.SEARCH ${index} @step:{${step}} LIMIT 0 0`]);
    // A fault may have interrupted FT.CREATE.
    const isCertain =
      replies.length > 0 && replies.slice(-WRITES_PER_STEP).every(succeeded) && !found?.startsWith('-No such index');
    if (isCertain && outcomeOf(found, STRONG) === 'ran') {
      if (found !== `*1\r\n:${WRITES_PER_STEP}\r\n`)
        throw new Finding(`A search for ${WRITES_PER_STEP} acknowledged writes has replied ${shown(found)}`);
      this.stage.tally.add('searches after writes');
    }
    await this.stage.watchdog.pause(PAUSE_MS);
  }

  async finish(): Promise<void> {
    await this.#send(['FT.DROPINDEX replaced', 'FT.DROPINDEX lasting']);
  }

  /** To any node. */
  async #send(lines: readonly string[]) {
    const ready = this.readyNodes;
    if (ready.length === 0) return [];
    return this.rng.pick(ready).visit(STRONG, connection => connection.pipeline(lines.map(line => line.split(' '))));
  }
}
