import { describe, expect, it } from 'vitest';
import { ANY_LENGTH } from '../../../src/commands/core/key-operation.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { DetachedValue } from '../../../src/storage/operations/detached-value.ts';
import { READ_NOTHING, WRITTEN } from '../../../src/storage/operations/outcome.ts';
import { StoredValue } from '../../../src/storage/operations/stored-value.ts';
import { NEVER } from '../../../src/storage/records/record.ts';
import { SLOW } from '../../support/long.ts';
import { executeAlone } from '../execute-alone.ts';
import { TestSession, value } from '../test-session.ts';

function plant(client: TestSession, key: string, content: string | undefined, db = 0, expiryAtMs = NEVER): void {
  const { store } = client.keyspace(db);
  const bytes = Buffer.from(key);
  const body = content === undefined ? undefined : Buffer.from(content);
  store.putValue(slotOf(bytes), store.hashOf(bytes), bytes, body, 1000, 0, expiryAtMs);
}

describe('A read', () => {
  it('with R=1 is answered by this node before the call returns, if it has the key', () => {
    const client = new TestSession();
    plant(client, 'k', 'v');
    client.execute('GET k');
    expect([client.output(), client.begun.length]).toEqual(['$1\r\nv\r\n', 0]);
  });

  it('with R=1 returns nil at once if this node has a tombstone or an expired value', () => {
    const client = new TestSession();
    plant(client, 'gone', undefined);
    plant(client, 'old', 'v', 0, 1_799_999_999_999);
    client.execute('GET gone');
    client.execute('GET old');
    expect([client.output(), client.begun.length]).toEqual(['$-1\r\n$-1\r\n', 0]);
  });

  it('with R=1 goes to the other replicas if this node does not have the key', () => {
    const client = new TestSession();
    client.execute('GET k');
    expect(client.begun[0]!.operation).toMatchObject({ kind: 'read', need: 'one', db: 0, maxValueBytes: ANY_LENGTH });
  });

  it('with R=2, or of a slot that is being rebuilt, is never answered by this node alone', () => {
    const client = new TestSession();
    plant(client, 'k', 'v', 1);
    client.execute('SELECT 1');
    client.execute('GET k');
    expect(client.begun[0]!.operation).toMatchObject({ need: 'quorum', db: 1 });
    client.keyspace(0).beginRebuild();
    plant(client, 'l', 'v', 0);
    client.execute('SELECT 0');
    client.execute('GET l');
    expect(client.begun).toHaveLength(2);
  });

  it('fetches no value if the command needs only its existence or length', () => {
    const client = new TestSession();
    client.execute('EXISTS k');
    client.execute('STRLEN l');
    expect(client.begun.map(({ operation }) => operation)).toMatchObject([{ maxValueBytes: 0 }, { maxValueBytes: 0 }]);
  });

  it('that fails returns its error in the order of replies', () => {
    const client = new TestSession();
    client.execute('GET k');
    client.begun[0]!.complete({ status: 'unavailable', reason: '1 of 2 replicas answered in 500 ms' });
    expect(client.output()).toBe('-UNAVAILABLE 1 of 2 replicas answered in 500 ms\r\n');
  });
});

describe('A write', () => {
  it('without options and with W=1 is stored at once if this node may do that alone; otherwise it is an operation', () => {
    const client = new TestSession();
    client.setsHere = true;
    client.execute('SET k v');
    expect([client.output(), client.begun.length]).toEqual(['+OK\r\n', 0]);
    client.execute('SELECT 1');
    client.execute('SET k v');
    expect(client.begun[0]!.operation).toMatchObject({ kind: 'write', need: 'quorum', readNeed: 'quorum', db: 1 });
  });

  it('that is refused returns the error unchanged', () => {
    const client = new TestSession();
    client.execute('SET k v');
    client.begun[0]!.complete({ status: 'refused', error: 'OOM no' });
    expect(client.output()).toBe('-OOM no\r\n');
  });
});

describe('R and W', () => {
  it.each(['GET k', 'MGET k l', 'SET k v EX 10', 'MSET k v', 'DEL k', 'EXISTS k l'])(
    'of %s are those of the keyspace that SELECT has just chosen',
    line => {
      const client = new TestSession();
      client.execute('SELECT 1');
      client.execute(line);
      const { operation } = client.begun[0]!;
      if (operation.kind === 'read') expect(operation.need).toBe('quorum');
      else expect([operation.need, operation.readNeed]).toEqual(['quorum', 'quorum']);
    },
  );

  it('of the next command are those that COTERIE CONSISTENCY has just set', () => {
    const client = new TestSession();
    client.execute('COTERIE CONSISTENCY WRITE all READ quorum');
    client.execute('DEL k');
    expect(client.begun[0]!.operation).toMatchObject({ need: 'all', readNeed: 'quorum' });
  });
});

describe('Several keys', () => {
  it('are answered together, in the order of the command, when the last is known', () => {
    const client = new TestSession();
    client.execute('MGET a b c');
    client.begun[2]!.complete(value('C'));
    client.begun[0]!.complete(value('A'));
    expect(client.output()).toBe('');
    client.begun[1]!.complete(READ_NOTHING);
    expect(client.output()).toBe('*3\r\n$1\r\nA\r\n$-1\r\n$1\r\nC\r\n');
  });

  it('keep the values found, though each is valid only during the call that reports it', () => {
    const client = new TestSession();
    client.execute('MGET a b');
    let current = 'first';
    const found = {
      get length() {
        return current.length;
      },
      expiryAtMs: NEVER,
      writeValue: (sink: { bulk(bytes: Uint8Array): void }) => sink.bulk(Buffer.from(current)),
      valueInPlace: () => Buffer.from(current),
    };
    client.begun[0]!.complete({ status: 'read', found });
    current = 'changed';
    client.begun[1]!.complete(READ_NOTHING);
    expect(client.output()).toBe('*2\r\n$5\r\nfirst\r\n$-1\r\n');
  });

  it('return the error of the first that failed, when all are decided', () => {
    const client = new TestSession();
    client.execute('MSET a 1 b 2 c 3');
    client.begun[2]!.complete({ status: 'unavailable', reason: 'third' });
    client.begun[1]!.complete({ status: 'unavailable', reason: 'second' });
    expect(client.output()).toBe('');
    client.begun[0]!.complete(WRITTEN);
    expect(client.output()).toBe('-UNAVAILABLE second\r\n');
  });
});

describe('A command with many keys that this node decides by itself', () => {
  const EXISTS_3000 = ['EXISTS', ...Array(3000).keys()].join(' ');

  function deciding(): { client: TestSession; dbs: number[] } {
    const client = new TestSession();
    const dbs: number[] = [];
    client.run = (_keyspace, { kind, db }, sink) => {
      dbs.push(db);
      sink.complete(kind === 'read' ? READ_NOTHING : WRITTEN);
    };
    return { client, dbs };
  }

  it('runs 1,024 keys per event-loop iteration', () => {
    const { client, dbs } = deciding();
    client.execute(EXISTS_3000);
    expect([dbs.length, client.progress, client.output()]).toEqual([1024, 1, '']);
    client.session.resume();
    expect([dbs.length, client.progress, client.output()]).toEqual([2048, 2, '']);
    client.session.resume();
    expect([dbs.length, client.progress, client.output()]).toEqual([3000, 2, ':0\r\n']);
  });

  it('lets no other command of its connection begin meanwhile', () => {
    const { client, dbs } = deciding();
    client.execute(EXISTS_3000);
    for (const other of ['SET another v', 'SELECT 1', 'DBSIZE']) expect(client.execute(other)).toBe(false);
    client.session.resume();
    client.session.resume();
    expect(client.execute('SELECT 1') && client.execute('SET another v')).toBe(true);
    expect(dbs).toEqual([...Array(3000).fill(0), 1]);
  });
});

describe('A long-running read', () => {
  const MIB = 1 << 20;

  it('continues in later event-loop iterations, and no other command of its connection starts meanwhile', () => {
    const client = new TestSession();
    client.execute('BITCOUNT k');
    client.begun[0]!.complete({ status: 'read', found: new DetachedValue(9 * MIB, NEVER, Buffer.alloc(9 * MIB, 1)) });
    expect([client.output(), client.execute('GET another')]).toEqual(['', false]);
    client.session.resume();
    expect(client.output()).toBe('');
    client.session.resume();
    expect(client.output()).toBe(`:${9 * MIB}\r\n`);
  });

  it('may be the DUMP of a long string', () => {
    const client = new TestSession();
    client.execute('DUMP k');
    client.begun[0]!.complete({ status: 'read', found: new DetachedValue(3 * MIB, NEVER, Buffer.alloc(3 * MIB, 1)) });
    expect(client.output()).toBe('');
    for (let i = 0; i < 3; i++) client.session.resume();
    expect(client.output()).toHaveLength(3 * MIB + 28);
  });

  it('replies like any read if the value is short, missing or unreachable', () => {
    const client = new TestSession();
    for (const command of ['BITPOS a 1', 'BITPOS b 1', 'BITPOS c 1']) client.execute(command);
    client.begun[0]!.complete(value('a'));
    client.begun[1]!.complete(READ_NOTHING);
    client.begun[2]!.complete({ status: 'unavailable', reason: 'no replica' });
    expect(client.output()).toBe(':1\r\n:-1\r\n-UNAVAILABLE no replica\r\n');
  });
});

describe('A command with many large values', () => {
  const MIB = 1 << 20;

  function mset(client: TestSession, sizes: readonly number[]): void {
    const pairs = sizes.flatMap((bytes, i) => [Buffer.from(`k${i}`), Buffer.alloc(bytes)]);
    executeAlone(client.session, [Buffer.from('MSET'), ...pairs]);
  }

  it('has 8 MiB in progress at a time, so that the link queues do not overflow', SLOW, () => {
    const client = new TestSession();
    mset(client, Array(250).fill(MIB));
    for (let decided = 0; decided < 250; decided++) {
      const inFlight = client.begun.slice(decided).map(({ operation }) => operation);
      expect(inFlight).toHaveLength(Math.min(7, 250 - decided));
      client.begun[decided]!.complete(WRITTEN);
    }
    expect(client.output()).toBe('+OK\r\n');
  });

  it('writes a larger value alone', () => {
    const client = new TestSession();
    mset(client, Array(3).fill(20 * MIB));
    for (let i = 0; i < 3; i++) {
      expect(client.begun).toHaveLength(i + 1);
      client.begun[i]!.complete(WRITTEN);
    }
    expect(client.output()).toBe('+OK\r\n');
  });
});

describe('MGET', () => {
  const MIB = 1 << 20;

  function mget(client: TestSession, count: number): void {
    client.execute(['MGET', ...Array(count).keys()].join(' '));
  }

  /** Another node has found a value of this length, and sends it if it is wanted. */
  function find(client: TestSession, i: number, length: number): void {
    const { operation, complete } = client.begun[i]!;
    const isWanted = operation.kind === 'read' && length <= operation.maxValueBytes;
    const found = new DetachedValue(length, NEVER, Buffer.alloc(isWanted ? length : 0, 'v'));
    complete({ status: 'read', found });
  }

  it('reads all keys at once, and fetches at most 8 MiB of values with them', () => {
    const client = new TestSession();
    mget(client, 1000);
    expect(client.begun).toHaveLength(1000);
    for (let i = 0; i < 1000; i++) find(client, i, 4000);
    expect(client.begun).toHaveLength(1000);
    expect(client.output()).toHaveLength('*1000\r\n'.length + 1000 * ('$4000\r\n\r\n'.length + 4000));
  });

  it('first learns the length of long values, and then fetches 8 MiB of them at a time', SLOW, () => {
    const client = new TestSession();
    mget(client, 100);
    for (let i = 0; i < 100; i++) find(client, i, i === 50 ? 3 : MIB);
    for (let i = 100; i < 199; i++) {
      expect(client.begun.length - i).toBe(Math.min(7, 199 - i));
      find(client, i, MIB);
    }
    expect(client.output()).toHaveLength('*100\r\n$3\r\nvvv\r\n'.length + 99 * ('$1048576\r\n\r\n'.length + MIB));
  });

  it('makes a later write to a slot wait while it still has to fetch a value from it', () => {
    const client = new TestSession();
    client.execute('MGET a b');
    find(client, 0, 5 * MIB);
    expect(client.execute('SET a v')).toBe(false);
    find(client, 1, 1);
    find(client, 2, 5 * MIB);
    expect(client.execute('SET a v')).toBe(true);
  });

  it('is refused with the numbers if its values exceed the limit of a reply, and reads no more', () => {
    const client = new TestSession({ maxReplyBytes: 2_000_000 });
    mget(client, 3000);
    expect(client.begun).toHaveLength(1024);
    for (let i = 0; i < 500; i++) find(client, i, 4000);
    expect(client.begun).toHaveLength(1524);
    find(client, 500, 4000);
    expect([client.begun.length, client.output()]).toEqual([1524, '']);
    for (let i = 501; i < 1524; i++) find(client, i, 4000);
    while (client.session.isWaiting) client.session.resume();
    expect(client.begun).toHaveLength(1524);
    expect(client.output()).toBe(
      '-ERR one reply has at most 2000000 bytes of values, and these have 2004000 or more\r\n',
    );
    expect(client.session.context.keys.hasInFlight).toBe(false);
  });

  it('reads a long value from its own store only once', () => {
    const client = new TestSession();
    const key = Buffer.from('k');
    const { store } = client.keyspace(0);
    client.execute('MGET k l');
    store.putValue(slotOf(key), store.hashOf(key), key, Buffer.alloc(5 * MIB), 1000, 0, NEVER);
    const ref = store.find(slotOf(key), store.hashOf(key), key);
    client.begun[0]!.complete({ status: 'read', found: new StoredValue().at(store, ref) });
    client.begun[1]!.complete(READ_NOTHING);
    expect(client.begun).toHaveLength(2);
    expect(client.output()).toHaveLength('*2\r\n$5242880\r\n\r\n$-1\r\n'.length + 5 * MIB);
  });
});
