import { describe, expect, it } from 'vitest';
import { AntiEntropy } from '../../../src/dynamo/anti-entropy/anti-entropy.ts';
import { SyncMarks } from '../../../src/dynamo/sessions/sync-marks.ts';
import { VectorQueries } from '../../../src/dynamo/sessions/vector-queries.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { CrdtNodes, plain } from '../../records/crdt/crdt-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { keysUpTo, restart, resume, tokenOf, valuesOf, whileLosing } from './session-nodes.ts';

const NEW = ['new'];
const WITH_STALE = expect.arrayContaining([expect.stringMatching(/^-STALE/)]);
const setAll = (keys: readonly string[]): readonly string[] => keys.map(key => `SET ${key} new`);

function stop(nodes: CrdtNodes, name: string): void {
  const node = nodes.node(name);
  node.beginShutdown();
  nodes.advanceUntil(() => !node.handOffWrites());
  nodes.crash(name);
}

/** All owners have the keys, but their answers are lost, so the token rests on the holdings of n2 alone. */
function tokenWithHoldings(nodes: CrdtNodes, keys: readonly string[]): string {
  const client = nodes.client('n2', ...setAll(keys));
  return whileLosing(
    nodes,
    ({ bytes }) => bytes[0] === MessageType.vectorReply,
    () => tokenOf(client),
  );
}

function readsAfterStop(): readonly string[] {
  const [nodes, keys] = [new CrdtNodes(), keysUpTo(50)];
  const token = tokenWithHoldings(nodes, keys);
  stop(nodes, 'n2');
  return valuesOf(resume(nodes, 'n1', token), keys);
}

/** A connection on n4 writes keys, some of which n4 does not own. Then all their owners restart. */
function readsAfterRestartOfOthers(): readonly string[] {
  const [nodes, keys] = [new CrdtNodes(4), keysUpTo(50)];
  const client = nodes.client('n4', ...setAll(keys));
  for (const name of ['n1', 'n2', 'n3']) {
    stop(nodes, name);
    restart(nodes, name);
  }
  return valuesOf(client, keys);
}

/** The token names a lag of each node that is still up. */
function readsWithLagsOfTwo(): readonly string[] {
  const [nodes, keys] = [CrdtNodes.onDisks(), keysUpTo(100)];
  const client = nodes.client('n3');
  for (const [i, name] of ['n1', 'n2'].entries()) {
    stop(nodes, name);
    client.pipeline(setAll(keys.slice(50 * i, 50 * i + 50)));
    tokenOf(client);
    restart(nodes, name);
  }
  const token = tokenOf(client);
  stop(nodes, 'n3');
  return valuesOf(resume(nodes, 'n1', token), keys);
}

/** n2 leaves, and cannot hand off its records. */
function readsAfterCutover(): readonly string[] {
  const [nodes, keys] = [new CrdtNodes(4), keysUpTo(60)];
  const client = nodes.client('n2', 'COTERIE NODE LEAVE');
  const values = new Set<string>();
  plant(AntiEntropy.prototype, 'offer', { value: () => {} });
  for (let step = 0; step < 12; step++) {
    client.pipeline(setAll(keys));
    const token = whileLosing(
      nodes,
      ({ bytes }) => bytes[0] === MessageType.vectorReply,
      () => tokenOf(client),
    );
    for (const value of valuesOf(resume(nodes, 'n1', token), keys)) values.add(value);
  }
  expect(plain(nodes.client('n1').call('COTERIE NODES'))).toContain('departing');
  return [...values];
}

describe('a session gets no STALE', SLOW, () => {
  it('for what it has seen on a node that has stopped gracefully', () => {
    expect(readsAfterStop()).toEqual(NEW);
  });

  it('after a graceful restart of all owners, which have no disks', () => {
    expect(readsAfterRestartOfOthers()).toEqual(NEW);
  });

  it('in the last step of a rolling restart, in whose other steps it has written many slots', () => {
    expect(readsWithLagsOfTwo()).toEqual(NEW);
  });

  it('for what it has seen on a former owner that has yet to hand off its records', () => {
    expect(readsAfterCutover()).toEqual(NEW);
  });

  it('in the slots of other nodes, for what it has seen on one node, while an owner is down', () => {
    const [nodes, keys] = [new CrdtNodes(4), keysUpTo(100)];
    nodes.advance(20_000);
    const token = tokenWithHoldings(nodes, keys);
    stop(nodes, 'n1');
    expect(valuesOf(resume(nodes, 'n3', token), keys)).toEqual(NEW);
  });

  it('if its witness ends before it is read, and another owner has the write', () => {
    const nodes = new CrdtNodes();
    const token = whileLosing(
      nodes,
      ({ to }) => to === 'n3',
      () => tokenOf(nodes.client('n1', 'SET k new')),
    );
    const client = resume(nodes, 'n3', token);
    // The first to respond to the query sends nothing more.
    let witness: string | undefined;
    nodes.lost = ({ from, bytes }) => {
      if (from === witness) return true;
      if (bytes[0] === MessageType.vectorReply) witness ??= from;
      return false;
    };
    expect(plain(client.call('GET k'))).toBe('new');
  });
});

it(
  'a session does not see the keys of its flush on an owner that has missed it, whichever node has run it',
  SLOW,
  () => {
    const [nodes, keys] = [new CrdtNodes(4), keysUpTo(30)];
    nodes.client('n1', ...setAll(keys));
    nodes.advance(20_000);
    nodes.disconnect('n3');
    const token = tokenOf(nodes.client('n4', 'FLUSHDB'));
    const values = valuesOf(resume(nodes, 'n3', token), keys);
    expect(values).toEqual(WITH_STALE);
    expect(values).not.toContain('new');
  },
);

it('a session gets one STALE for all slots that have lost data with a node', () => {
  const [nodes, keys] = [new CrdtNodes(), keysUpTo(10).map(key => `{${key}}`)];
  const writer = nodes.client('n1', ...keys.map(key => `SET ${key} old`));
  const token = whileLosing(
    nodes,
    ({ from, bytes }) => from === 'n1' && bytes[0] === MessageType.replicate,
    () => {
      writer.pipeline(setAll(keys));
      return tokenOf(writer);
    },
  );
  restart(nodes, 'n1');
  const client = resume(nodes, 'n2', token);
  const replies = keys.map(key => plain(client.call(`GET ${key}`)));
  expect(replies.filter(reply => reply === 'old').length).toBeGreaterThan(0);
  expect(replies.filter(reply => reply.startsWith('-'))).toEqual([expect.stringMatching(/lost with n1$/)]);
});

describe('a planted bug is detected in these replies', SLOW, () => {
  it('a node that stops without handing over its holdings', () => {
    plant(VectorQueries.prototype, 'handOver', { value: () => false });
    expect(readsAfterStop()).toEqual(WITH_STALE);
  });

  it('a loss that begins at the floor', () => {
    const { reportTo } = SyncMarks.prototype;
    const value: typeof reportTo = function (this: SyncMarks, peer) {
      return { ...reportTo.call(this, peer), merged: undefined };
    };
    plant(SyncMarks.prototype, 'reportTo', { value });
    expect(readsAfterRestartOfOthers()).toEqual(WITH_STALE);
  });

  it('a former owner from which nothing is fetched', () => {
    plant(AntiEntropy.prototype, 'fetchSlot', { value: () => {} });
    expect(readsAfterCutover()).toEqual(WITH_STALE);
  });
});
