import { RunningApplication } from '../../programs/application.ts';
import type { Workload } from '../load.ts';
import type { Stage } from '../stage.ts';
import { Finding } from '../watchdog.ts';

type Results = Readonly<Record<'queued' | 'repeated' | 'lost', number>>;

/** BullMQ in a process of its own, which finds the leader as a Sentinel client. Every queued job must run. */
export class BullMq implements Workload {
  readonly name = 'bullmq';
  readonly #stage: Stage;
  #application: RunningApplication | undefined;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  async prepare(): Promise<void> {
    const sentinels = this.#stage.cluster.nodes.map(({ settings }) => `127.0.0.1:${settings.port}`);
    const main = [process.execPath, 'endless-jobs.ts'];
    this.#application = new RunningApplication({ folder: 'node', main, limitMs: 0 }, { sentinels }, 0);
    await this.#application.untilReady();
  }

  step(): Promise<void> {
    return this.#stage.watchdog.pause(100);
  }

  async finish(): Promise<void> {
    const { watchdog, tally } = this.#stage;
    const { queued, repeated, lost } = (await watchdog.expect(() => 'BullMQ', this.#application!.finish())) as Results;
    if (lost > 0)
      throw new Finding(`${lost} of ${queued} BullMQ jobs have never run:\n${this.#application!.log.slice(-4_000)}`);
    tally.add('BullMQ jobs', queued);
    tally.add('BullMQ jobs that ran again', repeated);
  }

  async stop(): Promise<void> {
    await this.#application?.stop();
  }
}
