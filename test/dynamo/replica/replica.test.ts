import { describe, expect, it } from 'vitest';
import { LayoutCodec } from '../../../src/dynamo/wire/layout.ts';
import { HintHandoff } from '../../../src/dynamo/wire/replica-messages.ts';
import type { Encoded, MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { RecordCodec } from '../../../src/engine-host/wire/record-codec.ts';
import { TestNetwork } from '../test-network.ts';

const KEY = Buffer.from('k');

/** Sends messages from n1, which holds `k`, to a member that is no replica of it. */
function misdirecting() {
  const network = new TestNetwork({ nodes: 4 });
  const [holder] = network.replicasOf('k');
  const [stranger] = network.othersThan('k');
  network.plant(holder!, 'k', 'v');
  const record = network.heldAt(holder!, 'k')!;
  const { messages, actors } = network.node(holder!).engine.context;
  const hints = new LayoutCodec(new RecordCodec(actors));
  const send = (type: keyof typeof MessageType, { head, body }: Encoded) => {
    const bytes = Buffer.concat(body === undefined ? [head] : [head, body]);
    network.deliverAgain({ from: holder!, to: stranger!, type, bytes });
  };
  const sendAll = (epoch: number, db: number) => {
    for (const id of [0, 7]) send('replicate', messages.encodeReplicate(id, epoch, db, KEY, record));
    send('hint', hints.encode(HintHandoff, { id: 7, epoch, db, key: KEY, record }));
    send('read', messages.encodeRead(7, epoch, db, KEY, undefined));
  };
  return { network, sendAll, stranger: stranger!, holder: holder! };
}

describe('A replica', () => {
  it.each([
    ['for a slot of others', 1],
    ['for a keyspace that it does not have', 9],
  ])('neither stores nor responds to a request %s', (_, db) => {
    const { network, sendAll, stranger } = misdirecting();
    sendAll(1, db);
    expect(network.sent).toEqual([]);
    expect(network.heldAt(stranger, 'k')).toBeUndefined();
    expect(network.node(stranger).counters.misdirected).toBe(4);
  });

  it('reports messages of other epochs than its own', () => {
    const { network, sendAll, stranger, holder } = misdirecting();
    sendAll(1, 1);
    expect(network.epochsSeen).toEqual([]);
    sendAll(0, 1);
    expect(network.epochsSeen).toEqual(Array(4).fill({ node: stranger, from: holder, epoch: 0 }));
  });
});
