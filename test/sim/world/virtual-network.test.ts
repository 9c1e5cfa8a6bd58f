import { expect, test } from 'vitest';
import type { PeerIdentity } from '../../../src/lib/ports/outbox.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import type { MessageFate, MessageFaults } from '../../../src/sim/faults/message-faults.ts';
import { Trace } from '../../../src/sim/world/trace.ts';
import { VirtualTime } from '../../../src/sim/world/virtual-clock.ts';
import { type Endpoint, VirtualNetwork } from '../../../src/sim/world/virtual-network.ts';

const ADDRESS = { host: '10.0.0.1', port: 1 };

/** A process that records what it receives, and when. */
class Listener implements Endpoint {
  readonly running = true;
  readonly received: [message: string, atMs: number][] = [];
  readonly index: number;
  readonly name: string;
  readonly #time: VirtualTime;

  constructor(index: number, time: VirtualTime) {
    this.index = index;
    this.name = `n${index}`;
    this.#time = time;
  }

  identity(): PeerIdentity {
    const { name } = this;
    return { name, actor: `${name}.1`, clusterId: 'c', bus: ADDRESS, client: ADDRESS, zone: '', weight: 1 };
  }

  linkUp(): void {}
  linkDown(): void {}
  heard(): void {}

  receive(_: string, message: Buffer): void {
    this.received.push([message.toString(), Math.round(this.#time.nowMs)]);
  }

  enter(action: () => void): void {
    action();
  }
}

/** Two nodes, one of which sends messages. Each message has a fate; a leading `!` orders it after all earlier ones. */
function pendingSlots(
  ...sent: (readonly [message: string, fate: MessageFate])[]
): [message: string, afterMs: number][] {
  const time = new VirtualTime();
  const fates = sent.map(([, fate]) => fate);
  const faults = { latencyMs: () => 1, fate: () => fates.shift()! } as unknown as MessageFaults;
  const network = new VirtualNetwork(2, time, new SeededRandom(1), faults, new Trace());
  const [from, to] = [new Listener(0, time), new Listener(1, time)];
  for (const each of [from, to]) network.open(each);
  const outbox = network.outboxOf(from);
  outbox.dial(VirtualNetwork.addressOf(1));
  time.run(10);
  for (const [message] of sent) {
    const bytes = Buffer.from(message);
    if (message.startsWith('!')) outbox.sendOrdered('n1', bytes);
    else outbox.send('n1', bytes);
  }
  time.run(10_000);
  return to.received.map(([message, atMs]) => [message, atMs - 10]);
}

const inOrder = (...delaysMs: number[]): MessageFate => ({ delaysMs, inOrder: true });

test('a late message delays later ones, except those that may overtake', () => {
  expect(pendingSlots(['a', inOrder(500)], ['b', inOrder(1)], ['c', { delaysMs: [1], inOrder: false }])).toEqual([
    ['c', 1],
    ['a', 500],
    ['b', 500],
  ]);
});

test('a late duplicate delays only messages that are ordered after all others', () => {
  expect(pendingSlots(['a', inOrder(1, 900)], ['b', inOrder(2)], ['!c', inOrder(3)], ['d', inOrder(4)])).toEqual([
    ['a', 1],
    ['b', 2],
    ['d', 4],
    ['a', 900],
    ['!c', 900],
  ]);
});
