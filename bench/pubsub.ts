/**
 * Measures the inter-node cost of `PUBLISH`, for decision 0023.
 *
 *     npm run bench -- pubsub
 *
 * The nodes run in this process, without sockets. Each has subscribers on 100 distinct channels.
 */

import { Peer } from '../src/cluster/peers/peer.ts';
import { createCommandTable } from '../src/commands/all-commands.ts';
import { UserRules } from '../src/commands/permissions/user-rules.ts';
import { MessageType } from '../src/engine-host/wire/message-type.ts';
import { WorkingMemory } from '../src/lib/working-memory.ts';
import { PubSub } from '../src/node/pubsub/pubsub.ts';
import { Subscriber } from '../src/node/pubsub/subscriber.ts';
import { noHolding } from '../test/node/pubsub/no-holding.ts';
import { markdownTable } from './harness/report.ts';

const CHANNELS = 100;
const PUBLICATIONS = 20_000;
const PAYLOAD = Buffer.alloc(100, 'x');

/** Messages of each type that the nodes have sent. */
const sent = new Map<number, number>();

function makeNodes(size: number): readonly PubSub[] {
  const peersOf = Array.from({ length: size }, (_, self) =>
    Array.from({ length: size }, (_, index) => Object.assign(new Peer(`n${index}`, index === self), { linked: true })),
  );
  const nodes: PubSub[] = peersOf.map(
    (peers, self) =>
      new PubSub({
        clock: { wallMs: () => 0, monotonicMs: () => 0 },
        log: { info() {}, warn() {}, error() {} },
        workingMemory: new WorkingMemory(),
        held: noHolding(),
        hasEvents: () => false,
        timeoutMs: 500,
        peers: () => peers,
        firstId: 1,
        send(to, { head }) {
          sent.set(head[0]!, (sent.get(head[0]!) ?? 0) + 1);
          const index = Number(to.name.slice(1));
          nodes[index]!.receive(peersOf[index]![self]!, Buffer.from(head));
          return true;
        },
      }),
  );
  // A node learns its peers' interest after its first publish.
  for (const [self, node] of nodes.entries()) {
    for (const peer of peersOf[self]!) if (!peer.isSelf) node.linkUp(peer);
    node.publish('channel', Buffer.from('first'), PAYLOAD);
  }
  return nodes;
}

const nameOf = (node: number, channel: number): Buffer => Buffer.from(`channel:${node}:${channel}`);

const PERMISSIONS = UserRules.read('~* &* +@all', createCommandTable()).permissions;

function measure(size: number, withPatterns: boolean): readonly string[] {
  const nodes = makeNodes(size);
  sent.clear();
  for (const [index, node] of nodes.entries()) {
    const subscriber = new Subscriber(
      { countMessage: () => {} },
      () => subscriber.drop(),
      () => PERMISSIONS,
    );
    const names = Array.from({ length: CHANNELS }, (_, channel) => nameOf(index, channel));
    for (const name of names) node.announce('channel', [name], () => node.add('channel', name, subscriber));
    const pattern = Buffer.from('no channel has this name*');
    if (withPatterns) node.announce('pattern', [pattern], () => node.add('pattern', pattern, subscriber));
  }
  const subscriptions = size * CHANNELS;
  const perSubscription = ((sent.get(MessageType.interest) ?? 0) / subscriptions).toFixed(1);
  sent.clear();
  const startedMs = performance.now();
  for (let i = 0; i < PUBLICATIONS; i++)
    nodes[i % size]!.publish('channel', nameOf((i * 7 + 1) % size, i % CHANNELS), PAYLOAD);
  const micros = ((performance.now() - startedMs) * 1000) / PUBLICATIONS;
  const perPublication = ((sent.get(MessageType.publish) ?? 0) / PUBLICATIONS).toFixed(1);
  return [String(size), withPatterns ? 'yes' : 'no', perPublication, micros.toFixed(1), perSubscription];
}

measure(10, true);
console.log(
  markdownTable(
    [
      'nodes',
      'patterns on every node',
      'messages per PUBLISH',
      'µs of all nodes per PUBLISH',
      'messages per SUBSCRIBE',
    ],
    [measure(3, false), measure(3, true), measure(100, false), measure(100, true)],
  ),
);
