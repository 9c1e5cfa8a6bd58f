// @module-tag heavy
import { describe, expect, it } from 'vitest';
import { TABLE } from '../../src/commands/execution/command-lookup.ts';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { archivedNode } from '../../src/io/startup/start-archiver.ts';
import { splitInlineArguments } from '../../src/protocol/resp/inline-arguments.ts';
import { SaveGate } from '../../src/strong/member/persistence/save-gate.ts';
import { DiskAdmission } from '../../src/strong/shard/requests/disk-admission.ts';
import { EVENTUAL, MIRROR } from '../dynamo/test-network.ts';
import { groupSeenBy, STRONG } from '../strong/strong-nodes.ts';
import { LONG_ONLY, SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import type { Client } from './linked-nodes.ts';
import { VolumeNodes } from './simulated-volume.ts';
import { EXEMPT, FIXTURES, type Fixture, VALUE_BYTES } from './write-costs.ts';

const KEYSPACES: readonly KeyspacePolicy[] = [EVENTUAL, MIRROR, { ...STRONG, lastDb: 4 }].map(policy => ({
  ...policy,
  durability: 'sync',
}));
const NAMES = ['n1', 'n2', 'n3'];
const NO_SPACE = /-(PARTIAL.*)?MISCONF (No disk space|skipped)/;
const UNSAVED = 'only in the log';

/** Enough to admit the arguments of most calls, but not to write the value again; and enough for that, once. */
const [TIGHT, ENOUGH] = [VALUE_BYTES / 8, 1.5 * VALUE_BYTES];

function start(count: number, db: number, { setup }: Pick<Fixture, 'setup'>): VolumeNodes {
  const nodes = new VolumeNodes(
    count,
    KEYSPACES.filter(each => each.db === db || each.db === 0),
  );
  const client = nodes.client('n1', `SELECT ${db}`);
  for (let i = 0; i < setup.length; i += 100)
    expect(client.pipeline(setup.slice(i, i + 100))).not.toMatch(/(^| )-[A-Z]/);
  nodes.advance(1_000);
  // A log would free space later. Voters compact it when they are short of space, and a single one when it starts.
  leave(nodes, 0);
  client.call('DEL missing');
  leave(nodes, 0);
  leave(nodes, 2 ** 40);
  if (count === 1) nodes.restart('n1');
  return nodes;
}

function leave(nodes: VolumeNodes, bytes: number, names: readonly string[] = [...nodes.nodes.keys()]): void {
  for (const name of names) nodes.volume(name).leave(bytes);
  nodes.advance(600);
}

/** What shows a change of the large key, also of its expiry. */
const stateOf = (client: Client): string => client.pipeline(['DBSIZE', 'PEXPIRETIME {a}', 'DUMP {a}']);

function expectEmptied(nodes: VolumeNodes, db: number, name = 'n1'): void {
  const client = nodes.client(name, `SELECT ${db}`);
  expect(client.call('FLUSHALL')).toBe('+OK');
  nodes.advanceUntil(() => client.call('SET k v') === '+OK', 100, 20_000);
  for (const each of nodes.nodes.keys()) expect(nodes.volume(each).failedFlushes, 'failed flushes').toBe(0);
}

/**
 * Runs each call on a copy of the same store. It must be refused without a change or complete, and the node must then
 * restart with the same data, and be emptied.
 *
 * @returns the calls that were refused.
 */
function checkCalls(db: number, { setup, calls }: Fixture, freeBytes: number): readonly string[] {
  const nodes = start(1, db, { setup });
  const { store } = nodes.volume('n1');
  const original = [...store.entries];
  const before = stateOf(nodes.client('n1', `SELECT ${db}`));
  return calls.flatMap(call => {
    const lines = typeof call === 'string' ? [call] : ['MULTI', ...call, 'EXEC'];
    const name = lines.join(' ').slice(0, 70);
    nodes.restart('n1', () => {
      store.entries.clear();
      for (const [key, entry] of original) store.entries.set(key, entry);
      nodes.volume('n1').leave(freeBytes);
    });
    const client = nodes.client('n1', `SELECT ${db}`);
    let reply = client.pipeline(lines);
    nodes.advance(300);
    // That of a blocking command.
    reply += client.received();
    const [isRefused, after] = [NO_SPACE.test(reply), stateOf(client)];
    expect(reply, name).not.toBe('');
    // The other keyspaces lack many commands.
    if (db === 3 && !isRefused) expect(reply.slice(0, 200), name).not.toMatch(/^-/);
    if (isRefused && !reply.includes('PARTIAL')) expect(after === before, `${name} has changed nothing`).toBe(true);
    expect(
      nodes.logged.filter(line => line.includes(UNSAVED)),
      name,
    ).toEqual([]);
    expect(nodes.volume('n1').failedFlushes, name).toBe(0);
    nodes.restart('n1');
    expect(stateOf(nodes.client('n1', `SELECT ${db}`)) === after, `${name} is durable`).toBe(true);
    expectEmptied(nodes, db);
    return isRefused ? [name] : [];
  });
}

it('every write command has a call on a large value, or a reason to have none', () => {
  const called = Object.values(FIXTURES)
    .flatMap(({ calls }) => calls.flat())
    .map(
      line => TABLE.lookupCall(splitInlineArguments(Buffer.from(line.slice(0, 30).replace(/["'].*/, '')))!)?.fullName,
    );
  const exempt = Object.values(EXEMPT).flatMap(names => names.split(/\s+/));
  const writes = TABLE.withSubcommands.filter(({ isWrite, subcommands }) => isWrite && subcommands === undefined);
  expect(writes.map(({ fullName }) => fullName).filter(name => !called.includes(name))).toEqual(
    expect.toSatisfy((names: string[]) => names.toSorted().join() === exempt.toSorted().join()),
  );
});

describe('On a nearly full volume, each command is refused or completes', () => {
  for (const [type, fixture] of Object.entries(FIXTURES))
    for (const db of ['string', 'set', 'hash', 'sorted set'].includes(type) ? [0, 2, 3] : [3])
      it(`on a large ${type} in database ${db}`, db === 3 || type === 'string' ? SLOW : LONG_ONLY, () => {
        const refused = checkCalls(db, fixture, TIGHT);
        expect(refused.length).toBeGreaterThan(0);
        checkCalls(db, fixture, ENOUGH);
      });
});

describe('a long list on a nearly full volume', () => {
  const LIST = { ...FIXTURES['list']!, calls: ['LREM {a} 0 done'] };
  const withoutQuota = (): void => plant(DiskAdmission.prototype, 'limits', { get: () => undefined });

  it('refuses an LREM that would write all of it again, unless that fits', () => {
    expect(checkCalls(3, LIST, TIGHT)).toEqual(LIST.calls);
    expect(checkCalls(3, LIST, ENOUGH)).toEqual([]);
  });

  it('takes an LREM with few matches, and the removal of a range, without any room', () => {
    const nodes = start(1, 3, { setup: [...LIST.setup, 'LSET {a} 5000 rare'] });
    leave(nodes, -(128 << 10));
    const client = nodes.client('n1', 'SELECT 3');
    expect(client.pipeline(['LREM {a} 0 rare', 'LREM {a} 20 done', 'LTRIM {a} 0 99'])).toBe(':1 :20 +OK');
    nodes.advanceUntil(() => client.call('SET k v') === '+OK', 100, 20_000);
  });

  it('is caught if entries have no limits, and jams if its changes are saved regardless', () => {
    withoutQuota();
    expect(() => checkCalls(3, LIST, TIGHT)).toThrow('LREM');
    plant(SaveGate.prototype, 'admit', { value: () => {} });
    const nodes = start(1, 3, LIST);
    leave(nodes, TIGHT);
    nodes.client('n1', 'SELECT 3', ...LIST.calls);
    expect(nodes.client('n1').call('FLUSHALL')).toContain('MISCONF');
  });

  it.for(['DEL {a}', 'FLUSHALL', 'more space'])('keeps changes that do not fit in its log, until %s', remedy => {
    withoutQuota();
    const nodes = start(1, 3, LIST);
    nodes.backups = { make: () => expect.unreachable(), setAside: () => expect.unreachable() };
    leave(nodes, TIGHT);
    expect(nodes.client('n1', 'SELECT 3').pipeline(['LREM {a} 0 done', 'LPOP {a} 1'])).toMatch(/^:2000 \*1/);
    nodes.advance(1_000);
    nodes.restart('n1');
    nodes.advance(1_000);
    const client = nodes.client('n1', 'SELECT 3');
    expect(client.pipeline(['LLEN {a}', 'SET k v'])).toMatch(/^:7999 -MISCONF No disk space/);
    expect(nodes.logged.filter(line => line.includes(UNSAVED))).toHaveLength(2);
    expect(client.call('COTERIE BACKUP now')).toContain(UNSAVED);
    const archived = archivedNode(nodes.node('n1'), { keyspaces: [] });
    expect(archived.nowMs(), 'the moment that an archive would claim').toBeUndefined();
    if (remedy === 'more space') leave(nodes, 10 * VALUE_BYTES);
    else client.call(remedy);
    nodes.advanceUntil(() => client.call('SET k v') === '+OK', 100, 20_000);
    expect(archived.nowMs()).toBeDefined();
    nodes.restart('n1');
    expect(nodes.client('n1', 'SELECT 3').call('LLEN {a}')).toBe(remedy === 'more space' ? ':7999' : ':0');
    expectEmptied(nodes, 3);
  });

  it('puts popped elements back, although a client could not write them', () => {
    const nodes = start(1, 3, FIXTURES['sorted set']!);
    const client = nodes.client('n1', 'SELECT 3');
    // The client leaves while its pop is being logged, and then the disk is full.
    const { watchers } = nodes.drives.get('n1')!;
    watchers.add(moment => {
      if (moment !== 'flush') return;
      watchers.clear();
      client.session.close();
      plant(DiskAdmission.prototype, 'limits', { get: () => ({ datasetBytes: 0, writeBytes: 0 }) });
    });
    client.send('BZMPOP 0 1 {a} MAX COUNT 500');
    nodes.advance(3_000);
    expect(nodes.client('n1', 'SELECT 3').call('ZCARD {a}')).toBe(':8000');
  });

  it('keeps the last space for a flush, while other writes fill a log that cannot be compacted', SLOW, () => {
    withoutQuota();
    const nodes = start(1, 3, LIST);
    leave(nodes, TIGHT);
    const client = nodes.client('n1', 'SELECT 3', ...LIST.calls);
    for (const command of ['LPOP', 'DEL'])
      for (const length of [4_000, 10]) {
        let reply = '';
        while (!reply.startsWith('-')) reply = client.call(`${command} ${'k'.repeat(length)}`);
        expect(reply).toMatch(NO_SPACE);
      }
    expectEmptied(nodes, 3);
  });

  it('is flushed although the stream of a change feed does not fit again', () => {
    const events = Array.from({ length: 2_000 }, (_, i) => `SET ${'k'.repeat(1_000)}${i % 10} 1`);
    const nodes = start(1, 3, {
      setup: ['COTERIE SETFEED changes MAXLEN 10000', 'XGROUP CREATE changes g 0 MKSTREAM', ...events],
    });
    leave(nodes, TIGHT);
    expectEmptied(nodes, 3);
    expect(nodes.logged.filter(line => line.includes(UNSAVED))).toEqual([]);
    expect(nodes.client('n1', 'SELECT 3').call('XREADGROUP GROUP g c STREAMS changes >')).toMatch(/rescan.*flush/);
  });

  it('is rewritten through all nodes at once, if there is space for one rewrite at a time', SLOW, () => {
    const nodes = start(3, 3, { setup: NAMES.flatMap(name => LIST.setup.map(line => line.replace('{a}', name))) });
    leave(nodes, VALUE_BYTES);
    const clients = NAMES.map(name => nodes.client(name, 'SELECT 3'));
    for (const [i, client] of clients.entries()) client.send(`LREM ${NAMES[i]} 0 done`);
    nodes.advance(3_000);
    expect(clients.map(client => client.received())).toEqual(NAMES.map(() => ':2000'));
    expect(nodes.logged.filter(line => line.includes(UNSAVED))).toEqual([]);
    expectEmptied(nodes, 3);
  });

  it.for(['FLUSHDB', `EVAL "for i = 2, 30000 do redis.call('del', i) end" 0`])(
    'forgets the small keys that did not fit, after %s',
    emptying => {
      withoutQuota();
      const nodes = start(1, 3, { setup: [] });
      leave(nodes, TIGHT);
      const client = nodes.client('n1', 'SELECT 3', 'SET 2 old');
      client.call(`EVAL "for i = 1, 30000 do redis.call('set', i, '${'v'.repeat(100)}') end" 0`);
      nodes.advanceUntil(() => nodes.logged.some(line => line.includes(UNSAVED)));
      client.call(emptying);
      nodes.advanceUntil(() => client.call('SET k v') === '+OK', 100, 20_000);
      nodes.advance(100);
      nodes.restart('n1');
      expect(nodes.client('n1', 'SELECT 3').call('DBSIZE')).toBe(emptying === 'FLUSHDB' ? ':1' : ':2');
      expectEmptied(nodes, 3);
    },
  );

  it('is refused alike on three nodes, through a follower', SLOW, () => {
    const nodes = start(3, 3, LIST);
    leave(nodes, TIGHT);
    const follower = NAMES.find(name => name !== groupSeenBy(nodes, 'n1').leader)!;
    expect(nodes.client(follower, 'SELECT 3').call('LREM {a} 0 done')).toMatch(NO_SPACE);
    for (const name of NAMES) expect(nodes.client(name, 'SELECT 3', 'READONLY').call('LLEN {a}')).toBe(':10000');
    expectEmptied(nodes, 3);
  });

  it('does not jam the one follower that lacks the space, which returns by a snapshot', SLOW, () => {
    const nodes = start(3, 3, LIST);
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const small = NAMES.find(name => name !== leader)!;
    leave(nodes, TIGHT, [small]);
    const client = nodes.client(leader, 'SELECT 3');
    expect(client.call('LREM {a} 0 done')).toBe(':2000');
    nodes.advanceUntil(() => nodes.logged.some(line => line.includes(UNSAVED)));
    // Its log cannot be compacted, and fills the rest.
    for (let i = 0; i < 20; i++) expect(client.call(`SET k ${String(i).repeat(25_000)}`)).toBe('+OK');
    nodes.advanceUntil(() => nodes.logged.some(line => line.includes('has received a snapshot')), 100, 60_000);
    nodes.restart(small);
    nodes.advance(2_000);
    expect(nodes.client(small, 'SELECT 3', 'READONLY').pipeline(['LLEN {a}', 'STRLEN k'])).toBe(':8000 :50000');
    expectEmptied(nodes, 3);
  });
});
