import { DEPARTURES } from '../connection.ts';
import type { Workload } from '../load.ts';
import type { NodeProcess } from '../node-process.ts';
import { DATABASES, STRONG } from '../outcome.ts';
import { type Args, succeeded } from '../resp.ts';
import { SHARED } from '../stage.ts';
import { StagedWorkload } from './staged-workload.ts';

const PAUSE_MS = 200;

/** Each leaves a node with state for the connection, under a name that is never used again. */
const SESSIONS: readonly ((name: string) => readonly Args[])[] = [
  name => [
    ['CLIENT', 'SETNAME', name],
    ['GET', name],
  ],
  name => [
    ['SUBSCRIBE', name],
    ['PSUBSCRIBE', `${name}*`],
  ],
  name => [['WATCH', name], ['MULTI'], ['SET', name, 'x'.repeat(10_000)]],
  name => [
    ['HELLO', '3'],
    ['CLIENT', 'TRACKING', 'ON', 'BCAST', 'PREFIX', name],
  ],
];

/** Short connections that leave without cleaning up, some while they are blocked or in the middle of a command. */
export class ConnectionChurn extends StagedWorkload implements Workload {
  readonly name = 'connection churn';
  #opened = 0;

  async step(): Promise<void> {
    await Promise.all(this.readyNodes.flatMap(node => SESSIONS.map(session => this.#visit(node, session))));
    await this.stage.watchdog.pause(PAUSE_MS);
  }

  async #visit(node: NodeProcess, session: (typeof SESSIONS)[number]): Promise<void> {
    const rng = this.rng;
    const name = `${SHARED}churn:${this.#opened++}`;
    const connection = node.connect(rng.pick([...DATABASES, STRONG, STRONG]));
    // A tracking client may be told at any time to drop its whole cache.
    connection.onMessage = () => {};
    const replies = await connection.pipeline(session(name));
    connection.send([['BLPOP', name, '0']], rng.pick([0, 0.5, 1]));
    await this.stage.watchdog.pause(rng.between(0, 50));
    await connection.leave(rng.pick(DEPARTURES));
    if (replies.every(succeeded)) this.stage.tally.add('churned connections');
  }
}
