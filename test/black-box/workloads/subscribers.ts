import { elements, textOf } from '../../compatibility/replies.ts';
import { type Connection, DEPARTURES } from '../connection.ts';
import type { Workload } from '../load.ts';
import { shown, succeeded } from '../resp.ts';
import { times } from '../rng.ts';
import { bytesOfLength, sizeUpTo } from '../sizes.ts';
import { Finding } from '../watchdog.ts';
import { StagedWorkload } from './staged-workload.ts';

const FAMILIES = [
  { prefix: '', publish: 'PUBLISH', count: 'NUMSUB' },
  { prefix: 'S', publish: 'SPUBLISH', count: 'SHARDNUMSUB' },
  { prefix: 'P', publish: 'PUBLISH', count: undefined },
] as const;

/**
 * A subscriber of many channels, and a publisher at any node. Messages arrive whole, once and in order. They may be lost
 * when a link is down, so the publisher repeats until one arrives.
 */
export class Subscribers extends StagedWorkload implements Workload {
  readonly name = 'subscribers';
  readonly isHeavy = true;
  #steps = 0;

  async step(): Promise<void> {
    const { cluster, watchdog } = this.stage;
    await watchdog.pause(50);
    const ready = cluster.nodes.filter(node => node.isReady);
    if (ready.length === 0) return;
    const [subscriber, publisher] = [this.rng.pick(ready).connect(), this.rng.pick(ready).connect()];
    await this.#exchange(subscriber, publisher);
    publisher.close();
    await subscriber.leave(this.rng.pick(DEPARTURES));
  }

  async #exchange(subscriber: Connection, publisher: Connection): Promise<void> {
    const rng = this.rng;
    const { watchdog, tally, disturbances } = this.stage;
    const isDisturbed = () => disturbances % 2 === 1 || this.stage.disturbances !== disturbances;
    const { prefix, publish, count } = rng.pick(FAMILIES);
    const step = this.#steps++;
    const channels = times(sizeUpTo(rng, count === undefined ? 20 : 5_000), i => `news:${step}:${i}`);
    const published: string[] = [];
    let [confirmed, received] = [1, 0];
    subscriber.onMessage = reply => {
      const parts = elements(reply);
      if (textOf(parts[0]!).endsWith('subscribe')) return void confirmed++;
      const index = published.indexOf(textOf(parts.at(-1)!), received);
      if (index < 0) watchdog.fail(new Finding(`${subscriber.peer} sent a wrong or repeated message: ${shown(reply)}`));
      received = index + 1;
    };
    if (!succeeded(await subscriber.call(`${prefix}SUBSCRIBE`, ...channels))) return;
    await watchdog.until(`${subscriber.peer} to confirm ${channels.length} subscriptions`, () =>
      confirmed === channels.length || subscriber.isClosed ? undefined : `${confirmed} are confirmed`,
    );
    if (count !== undefined)
      await watchdog.until(`${publisher.peer} to count the subscriber of ${channels.length} channels`, async () => {
        const reply = await publisher.call('PUBSUB', count, ...channels);
        const isRight = succeeded(reply) && reply.split('\r\n:1').length === channels.length + 1;
        return isRight || isDisturbed() ? undefined : shown(reply);
      });
    await watchdog.until(`a message from ${publisher.peer} to reach ${subscriber.peer}`, async () => {
      if (received > 0 || isDisturbed()) return undefined;
      published.push(`${published.length} ${bytesOfLength(rng, sizeUpTo(rng, 1 << 20))}`);
      return shown(await publisher.call(publish, rng.pick(channels), published.at(-1)!));
    });
    tally.add('messages', received);
    if (rng.chance(0.5)) subscriber.send([[`${prefix}UNSUBSCRIBE`]]);
    subscriber.onMessage = () => {};
  }
}
