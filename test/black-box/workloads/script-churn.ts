import { isMissingScript } from '../commands/batch.ts';
import type { Workload } from '../load.ts';
import type { NodeProcess } from '../node-process.ts';
import { outcomeOf, STRONG } from '../outcome.ts';
import { shown, shownCommand, succeeded } from '../resp.ts';
import { times } from '../rng.ts';
import { SHARED } from '../stage.ts';
import { Finding } from '../watchdog.ts';
import { StagedWorkload } from './staged-workload.ts';

const PAUSE_MS = 100;
/** Enough for a script to be compiled. */
const HOT_RUNS = 60;

/** Scripts and functions that are never seen again, so that every cache of sources and of compiled code must evict. */
export class ScriptChurn extends StagedWorkload implements Workload {
  readonly name = 'script churn';
  #created = 0;

  async step(): Promise<void> {
    const ready = this.readyNodes;
    if (ready.length > 0) await this.#runNew(this.rng.pick(ready));
    await this.stage.watchdog.pause(PAUSE_MS);
  }

  async #runNew(node: NodeProcess): Promise<void> {
    const id = this.#created++;
    const key = `${SHARED}script:${id}`;
    const body = `local text = '${'x'.repeat(this.rng.logUniform(4_000))}' return redis.call('DEL', KEYS[1]) + ${id}`;
    const library = `#!lua name=churn\nredis.register_function('churn${id}', function(KEYS) ${body} end)`;
    const calls = times(this.rng.pick([1, 1, HOT_RUNS]), () => ['EVAL', body, '1', key]);
    const replies = await node.visit(STRONG, async connection => {
      if (id % 5 === 0 && succeeded(await connection.call('FUNCTION', 'LOAD', 'REPLACE', library)))
        calls.push(['FCALL', `churn${id}`, '1', key]);
      return connection.pipeline(calls);
    });
    for (const [i, reply] of replies.entries()) {
      // The operator may have flushed the functions.
      if (outcomeOf(reply, STRONG) !== 'ran' || isMissingScript(reply)) continue;
      if (reply !== `:${id}\r\n`)
        throw new Finding(`${node.name} answered ${shownCommand(calls[i]!)} with ${shown(reply)}; expected ${id}`);
    }
    if (replies.some(succeeded)) this.stage.tally.add('churned scripts');
  }
}
