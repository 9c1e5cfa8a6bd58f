import { describe, expect, it, vi } from 'vitest';
import { knownCommand } from '../../../src/commands/execution/command-lookup.ts';
import { ByteWriter } from '../../../src/lib/byte-writer.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { workMeter } from '../../../src/lib/time-slices.ts';
import { WorkingMemory } from '../../../src/lib/working-memory.ts';
import { NEWEST_VERSION } from '../../../src/protocol/redis/log-version.ts';
import type { Batch } from '../../../src/strong/machine/requests/batch.ts';
import type { StateMachine } from '../../../src/strong/machine/state-machine.ts';
import { SnapshotInstaller } from '../../../src/strong/member/snapshot/install-snapshot.ts';
import { OutgoingSnapshots } from '../../../src/strong/member/snapshot/outgoing-snapshots.ts';
import { SnapshotEncoder } from '../../../src/strong/member/snapshot/snapshot.ts';
import { PreservedPages } from '../../../src/types/collections/pages/page-snapshot.ts';
import { RandomCommands } from '../../compatibility/random-commands.ts';
import { SLOW } from '../../support/long.ts';
import { runOn, testMachine } from '../test-machine.ts';

const machine = (): StateMachine => testMachine();

/** An entry of the log with one command. */
function entry(wallMs: number, line: string): Batch {
  return entryOf(wallMs, line.split(' '));
}

/** @param args as latin1. */
function entryOf(wallMs: number, args: readonly string[], dbIndex = 0): Batch {
  const commands = [args.map(word => Buffer.from(word, 'latin1'))];
  return {
    version: NEWEST_VERSION,
    time: { ms: wallMs, offsetMs: 0 },
    limitBytes: 0,
    requests: [{ protocol: 2, isRead: false, commands, watched: undefined, selection: { dbIndex, count: 3 } }],
  };
}

/** Whether a client can send the command to the replicas. */
function runsInStateMachine(args: readonly string[]): boolean {
  const command = knownCommand(args.map(word => Buffer.from(word, 'latin1')));
  return command?.runsInStateMachine === true && command.acceptsArgumentCount(args.length);
}

/** Runs an entry to its end. @returns the replies. */
function run(on: StateMachine, next: Batch, wantsReplies = false): string {
  let replies = on.apply(next, wantsReplies);
  while (replies === undefined) replies = on.resume();
  return replies.toString();
}

/** Reads a snapshot to its end, in chunks of this size. `between` runs before each but the first. */
function readAll(snapshot: SnapshotEncoder, maxBytes: number, between: () => void = () => {}): StateMachine {
  const target = machine();
  const reader = new SnapshotInstaller(target.replica, () => {});
  for (let offset = 0, isLast = false; !isLast;) {
    if (offset > 0) between();
    const chunk = snapshot.read(offset, maxBytes)!;
    expect(snapshot.read(offset, maxBytes)).toBe(chunk);
    reader.add(chunk.data);
    offset += chunk.data.length;
    isLast = chunk.isLast;
  }
  while (!target.open());
  return target;
}

const get = (from: StateMachine, key: string): string => run(from, entry(0, `GET ${key}`), true);

describe('A snapshot of the state machine', () => {
  it('reflects one log index, whatever later entries change while it is read', () => {
    const random = new SeededRandom(7);
    const source = machine();
    const keys = Array.from({ length: 200 }, (_, i) => `k${i}`);
    const draw = (): string => {
      const key = keys[randomBelow(random, keys.length)]!;
      return [`SET ${key} ${'v'.repeat(randomBelow(random, 300))}`, `DEL ${key}`, `APPEND ${key} x`, `EXPIRE ${key} 9`][
        randomBelow(random, 4)
      ]!;
    };
    for (let i = 0; i < 1_000; i++) run(source, entry(1, draw()));
    const snapshot = new SnapshotEncoder(1_000, source.replica);
    const later: Batch[] = [];
    const target = readAll(snapshot, 500, () => {
      const next = entry(2, draw());
      later.push(next);
      run(source, next);
    });
    expect(later.length).toBeGreaterThan(20);
    for (const next of later) run(target, next);
    for (const key of keys) expect(get(target, key)).toBe(get(source, key));
    expect(target.databases.shared.version).toBe(source.databases.shared.version);
  });

  it('has the collections as of that index, small and large ones', () => {
    const random = new SeededRandom(8);
    const source = machine();
    const names = ['a', 'b', 'c', 'd'];
    const draw = (): string => {
      const name = names[randomBelow(random, names.length)]!;
      const field = randomBelow(random, 400);
      if (randomBelow(random, 300) === 0) return `DEL ${name}`;
      return `HSET ${name} f${field} ${'v'.repeat(randomBelow(random, randomBelow(random, 50) === 0 ? 5_000 : 40))}`;
    };
    for (let i = 0; i < 3_000; i++) run(source, entry(1, draw()));
    const snapshot = new SnapshotEncoder(1_000, source.replica);
    const later: Batch[] = [];
    const target = readAll(snapshot, 500, () => {
      const next = entry(2, draw());
      later.push(next);
      run(source, next);
      source.databases.at(0).collections.pages.freeReleased(3);
    });
    expect(later.length).toBeGreaterThan(50);
    for (const next of later) run(target, next);
    const all = (from: StateMachine, key: string): string => run(from, entry(3, `HGETALL ${key}`), true);
    for (const name of names) expect(all(target, name)).toBe(all(source, name));
    expect(names.some(name => all(source, name).length > 5_000)).toBe(true);
    expect({ digest: target.replica.header.digest, bytes: target.databases.at(0).bytes }).toEqual({
      digest: source.replica.header.digest,
      bytes: source.databases.at(0).bytes,
    });
  });

  it('has every database as of that index, although they are swapped and flushed while it is read', () => {
    const random = new SeededRandom(9);
    const source = machine();
    const db = (): number => randomBelow(random, 3);
    const draw = (...more: readonly string[]): Batch => {
      const key = `k${randomBelow(random, 50)}`;
      const lines = [
        `APPEND ${key} x`,
        `RPUSH ${key} ${'v'.repeat(3_000)}`,
        `MOVE ${key} ${db()}`,
        `SWAPDB ${db()} ${db()}`,
        ...more,
      ];
      return entryOf(1, lines[randomBelow(random, lines.length)]!.split(' '), db());
    };
    for (let i = 0; i < 600; i++) run(source, draw());
    const later: Batch[] = [];
    const target = readAll(new SnapshotEncoder(1, source.replica), 2_000, () => {
      // The script carries what the flush deletes into another database.
      const count = "redis.call('set','n',redis.call('dbsize'))redis.call('move','n',0)redis.call('flushdb')";
      const next = later.length === 10 ? entryOf(1, ['EVAL', count, '0'], 2) : draw();
      later.push(next);
      run(source, next);
    });
    expect(later.length).toBeGreaterThan(50);
    for (const next of later) run(target, next);
    const stateOf = ({ replica, databases }: StateMachine): unknown => [
      replica.header.digest,
      databases.filled.map(({ dbIndex, bytes, swappedAt }) => [dbIndex, bytes, swappedAt]),
    ];
    expect(stateOf(target)).toEqual(stateOf(source));
  });

  it('has the scripts and functions as of that index, so that it replies like the source', SLOW, () => {
    for (let seed = 1; seed <= 100; seed++) {
      const commands = new RandomCommands(seed, 3, true, 'scripting').sequence().filter(runsInStateMachine);
      const source = machine();
      const half = commands.length >> 1;
      for (const args of commands.slice(0, half)) run(source, entryOf(1, args));
      const snapshot = readAll(new SnapshotEncoder(1, source.replica), 10_000);
      for (const args of commands.slice(half)) {
        const replies = [source, snapshot].map(replica => run(replica, entryOf(2, args), true));
        expect(replies[1], `${seed}: ${args}`).toBe(replies[0]);
      }
      expect(snapshot.replica.header.digest).toBe(source.replica.header.digest);
    }
  });

  it('includes a key that expires while it is read, because later entries may still find it', () => {
    const source = machine();
    run(source, entry(1_000, 'SET k old PX 100'));
    const snapshot = new SnapshotEncoder(1, source.replica);
    const later = [entry(1_050, 'SETNX k new'), entry(1_200, 'SET other 1')];
    for (const next of later) run(source, next);
    const target = readAll(snapshot, 1_000);
    for (const next of later) run(target, next);
    expect(get(source, 'k')).toBe('$-1\r\n');
    expect(get(target, 'k')).toBe('$-1\r\n');
  });

  it('returns nothing for an offset other than the next or the last one', () => {
    const source = machine();
    run(source, entry(1, 'SET k v'));
    const snapshot = new SnapshotEncoder(1, source.replica);
    expect(snapshot.read(5, 100)).toBeUndefined();
    expect(snapshot.read(0, 10)!.isLast).toBe(false);
    expect(snapshot.read(30, 10)).toBeUndefined();
  });
});

describe('A snapshot', () => {
  function snapshotOf(source: StateMachine): SnapshotEncoder {
    const snapshot = new SnapshotEncoder(1, source.replica);
    return snapshot;
  }

  it('has a large string as it was, although commands change it in place', () => {
    const source = machine();
    const increment = ['BITFIELD', 'counters', 'INCRBY', 'u8', '0', '1'];
    runOn(source, ['SETRANGE', 'counters', '50000', 'x']);
    runOn(source, increment);
    const snapshot = snapshotOf(source);
    for (let i = 0; i < 3; i++) runOn(source, increment);
    expect(runOn(readAll(snapshot, 1 << 20), increment)).toBe('*1\r\n:2\r\n');
  });

  it('can be read again if it is rewindable, whatever has changed before, during and after a pass', () => {
    const random = new SeededRandom(3);
    const source = machine();
    const keys = Array.from({ length: 300 }, (_, i) => `k${i}`);
    runOn(source, ['MSET', ...keys.flatMap(key => [key, key.repeat(20)])]);
    runOn(source, ['RPUSH', 'list', ...keys.map(key => key.repeat(100))]);
    const contentOf = (of: StateMachine) => [runOn(of, ['MGET', ...keys]), runOn(of, ['LRANGE', 'list', '0', '-1'])];
    const expected = contentOf(source);
    const snapshot = new SnapshotEncoder(1, source.replica, { outlivesFlush: true, isRewindable: true });
    const change = (): void => {
      runOn(source, ['SET', keys[randomBelow(random, 300)]!, 'new']);
      runOn(source, ['DEL', keys[randomBelow(random, 300)]!]);
      runOn(source, ['LSET', 'list', String(randomBelow(random, 300)), 'new']);
    };
    for (const after of [change, () => runOn(source, ['FLUSHALL']), change]) {
      expect(contentOf(readAll(snapshot, 2_000, change))).toEqual(expected);
      after();
    }
  });

  it.each([
    ['has been gone for a minute', 1_200, 2, 0],
    ['has been gone for 10 s, and the log has moved on', 200, 3, 0],
    ['has caught up with another leader', 1, 2, 4],
  ])('stops preserving pages when its reader %s', (_, ticks, first, match) => {
    const source = machine();
    runOn(source, ['RPUSH', 'list', ...Array.from({ length: 1_000 }, (_, i) => `element ${i}`)]);
    const snapshots = new OutgoingSnapshots(() => source.replica);
    snapshots.read(1, 0, 100, 'reader');
    snapshots.begin(1);
    for (let i = 0; i < ticks; i++) snapshots.tick({ first, applied: 5 }, () => match);
    const setAside = vi.spyOn(PreservedPages.prototype, 'add');
    runOn(source, ['LSET', 'list', '0', 'changed']);
    expect(setAside).not.toHaveBeenCalled();
  });

  it('is dropped after a second if its reader has stalled, and its old values exceed the working memory', () => {
    const source = machine();
    const memory = new WorkingMemory({ totalBytes: 100_000, heapBytes: 50_000 });
    const setAll = (): string =>
      runOn(source, ['MSET', ...Array.from({ length: 300 }, (_, i) => [`${i}`, 'x'.repeat(1_000)]).flat()]);
    setAll();
    const snapshots = new OutgoingSnapshots(() => source.replica);
    snapshots.read(1, 0, 100, 'reader');
    snapshots.begin(1);
    setAll();
    const used = Array.from({ length: 20 }, () => {
      snapshots.tick({ first: 2, applied: 5 }, () => 0, memory);
      return memory.usedBytes;
    });
    expect(used[0]).toBeGreaterThan(100_000);
    expect(used.at(-1)).toBe(0);
  });

  it('takes bounded work for each chunk and each change, even if all keys are in one slot', SLOW, () => {
    const source = machine();
    const names = Array.from({ length: 30_000 }, (_, i) => `{tag}${i}`);
    runOn(source, ['MSET', ...names.flatMap(name => [name, 'old'])]);
    let [changes, most, last] = [0, 0, workMeter.units];
    const target = readAll(snapshotOf(source), 64 << 10, () => {
      runOn(source, ['SET', names[changes++]!, 'new']);
      runOn(source, ['DEL', names[changes++]!]);
      runOn(source, ['SET', `{tag}added${changes}`, 'new']);
      [most, last] = [Math.max(most, workMeter.units - last), workMeter.units];
    });
    expect(changes).toBeGreaterThan(20);
    expect(most).toBeLessThan(names.length / 2);
    expect(target.databases.keyCount).toBe(names.length);
    expect(runOn(target, ['MGET', ...names])).toBe(`*${names.length}\r\n${'$3\r\nold\r\n'.repeat(names.length)}`);
  });
});

it('A large value is sent by reference, as it was before later changes in place', () => {
  const source = machine();
  runOn(source, ['SETRANGE', 'key', String(2 << 20), 'old']);
  const copy = vi.spyOn(ByteWriter.prototype, 'raw');
  const target = readAll(new SnapshotEncoder(1, source.replica), 256 << 10, () =>
    runOn(source, ['SETRANGE', 'key', String(2 << 20), 'new']),
  );
  expect(copy.mock.calls.filter(([bytes]) => bytes.length > 1 << 20)).toHaveLength(0);
  expect(runOn(target, ['GETRANGE', 'key', '-3', '-1'])).toBe('$3\r\nold\r\n');
});
