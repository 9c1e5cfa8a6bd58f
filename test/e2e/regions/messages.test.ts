// @module-tag slow
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { until } from '../../support/until.ts';
import { TwoRegions } from './two-regions.ts';

const [EU, US] = [0, [3, 4, 5]];
const LARGE_BYTES = 1 << 20;
const MESSAGES = 12;

describe('messages to another region', () => {
  const regions = new TwoRegions(40);
  // On a busy machine a large write takes longer than the default, after which its message is delivered without it.
  beforeAll(() => regions.start(['--session-timeout', '20s']));
  afterAll(() => regions.stop());

  /** Subscribes, and reads each announced key through the same node. @returns the keys with their values. */
  async function follow(index: number, db: number, channel: string): Promise<readonly Promise<string>[]> {
    const [subscriber, reader] = [await regions.client(index, 0), await regions.client(index, db)];
    const reads: Promise<string>[] = [];
    subscriber.on('message', (_, message: string) => {
      const key = message.slice(0, message.indexOf(' '));
      reads.push(reader.get(key).then(value => `${key} ${value?.slice(0, 3)}`));
    });
    await subscriber.subscribe(channel);
    return reads;
  }

  /** What the nodes have logged about messages that they held no longer. */
  const earlyDeliveries = (): string =>
    regions.cluster.nodes.flatMap(({ output }) => output.match(/delivered a message before.*/g) ?? []).join('\n');

  it.each([0, 1, 2])('do not overtake the writes of database %d, whether those or they are large', async db => {
    const channel = `changed:${db}`;
    const keys = Array.from({ length: MESSAGES }, (_, n) => `price:${n}`);
    const publisher = await regions.client(EU, db);
    for (const key of keys) await publisher.set(key, 'old');
    await until('all have the old values', async () => (await publisher.call('COTERIE', 'CONVERGED', db)) === 0);
    const followers = await Promise.all(US.map(index => follow(index, db, channel)));
    const filler = (isLarge: boolean): string => (isLarge ? randomBytes(LARGE_BYTES / 2).toString('hex') : '');
    for (const [n, key] of keys.entries())
      await Promise.all([
        publisher.set(key, `new${filler(n % 3 === 1)}`),
        publisher.publish(channel, `${key} ${filler(n % 3 === 2)}`),
      ]);
    for (const reads of followers) {
      await until('all messages have arrived', () => reads.length === MESSAGES);
      expect(await Promise.all(reads), earlyDeliveries()).toEqual(keys.map(key => `${key} new`));
    }
  });

  it('arrive in order, although their publisher and another subscriber leave while they are held', async () => {
    // The writes of two thirds of the slots have one of these nodes as their relay.
    const [here, ...frozen] = US as [number, number, number];
    const keys = Array.from({ length: MESSAGES }, (_, n) => `stock:${n}`);
    const [leaving, staying, observer] = await Promise.all([here, here, here].map(index => regions.client(index, 0)));
    const received: string[] = [];
    staying!.on('message', (_, message: string) => received.push(message.trimEnd()));
    await Promise.all([leaving!.subscribe('held'), staying!.subscribe('held')]);
    const publisher = await regions.client(EU, 0);
    const signal = (name: NodeJS.Signals): void => {
      for (const index of frozen) regions.cluster.nodes[index]!.signal(name);
    };
    onTestFinished(() => signal('SIGCONT'));
    signal('SIGSTOP');
    await Promise.all(keys.map(key => publisher.set(key, 'new')));
    const sent = keys.map(key => publisher.publish('held', key.padEnd(LARGE_BYTES / 8)).catch(() => 0));
    publisher.disconnect();
    leaving!.disconnect();
    await Promise.all(sent);
    await until('all messages have arrived', () => received.length === MESSAGES);
    signal('SIGCONT');
    expect(received).toEqual(keys);
    await until('one subscriber is left', async () => (await observer!.pubsub('NUMSUB', 'held'))[1] === 1);
    expect(regions.cluster.nodes.filter(({ isRunning }) => !isRunning)).toEqual([]);
  });
});
