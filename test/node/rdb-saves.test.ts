import { describe, expect, it } from 'vitest';
import type { DumpEvents, DumpFiles, DumpKind, DumpWriter } from '../../src/lib/ports/dump-files.ts';
import { SavePacer } from '../../src/node/export/save-pacer.ts';
import { STRONG } from '../strong/strong-nodes.ts';
import { SLOW } from '../support/long.ts';
import { client, Nodes } from './test-nodes.ts';

/** A snapshot whose disk finishes when the test says so. */
class Written implements DumpWriter {
  readonly chunks: Uint8Array[] = [];
  readonly kinds: readonly DumpKind[];
  readonly events: DumpEvents;
  state: 'open' | 'committed' | 'aborted' = 'open';
  /** The number of chunks that the disk accepts. */
  capacity: number;

  constructor(kinds: readonly DumpKind[], events: DumpEvents, capacity: number) {
    this.kinds = kinds;
    this.events = events;
    this.capacity = capacity;
  }

  get isFull(): boolean {
    return this.chunks.length >= this.capacity;
  }

  write(chunk: Uint8Array): void {
    this.chunks.push(chunk);
  }

  commit(): void {
    this.state = 'committed';
  }

  abort(): void {
    this.state = 'aborted';
  }

  has(text: string): boolean {
    return Buffer.concat(this.chunks).includes(text);
  }
}

/** Three nodes, of which n1 saves. */
function cluster(
  directives: Readonly<Record<string, string>> = {},
  capacity = Number.POSITIVE_INFINITY,
  keyspace = STRONG,
) {
  const nodes = new Nodes();
  const written: Written[] = [];
  const dumpFiles: DumpFiles = {
    found: { rdb: undefined, aof: undefined },
    create: (_names, kinds, _mark, events) => written[written.push(new Written(kinds, events, capacity)) - 1]!,
  };
  const options = { keyspaces: [keyspace], defaultKeyspace: STRONG.db, settings: new Map(Object.entries(directives)) };
  const node = nodes.add('n1', options, { dumpFiles });
  for (const name of ['n2', 'n3']) nodes.add(name, options);
  nodes.linkAll();
  nodes.advance(3_000);
  let lastId = 0;
  /** @returns a function that takes the reply so far. */
  const send = (line: string): (() => string) => {
    const { execute, output } = client(node, ++lastId);
    execute(line);
    nodes.advance(40);
    return output;
  };
  const info = (field: string) => new RegExp(`\r\n${field}:(.*)\r\n`).exec(send('INFO persistence')())?.[1];
  return { nodes, node, written, send, info };
}

describe('A save', () => {
  it('is reported only once the file is durable', () => {
    const { nodes, written, send, info } = cluster();
    const before = send('LASTSAVE')();
    const reply = send('SAVE');
    nodes.advance(2_000);
    expect([written[0]!.state, reply(), send('LASTSAVE')()]).toEqual(['committed', '', before]);
    written[0]!.events.closed(undefined);
    expect(reply()).toBe('+OK\r\n');
    expect(Number(info('rdb_last_save_time'))).toBeGreaterThan(Number(before.slice(1)));
  });

  it('waits for a slow disk, while clients write, and has the data of its beginning', () => {
    const { nodes, written, send, info } = cluster({}, 1);
    for (let i = 0; i < 8; i++) send(`SETRANGE long${i} 40000 x`);
    send('SET k before');
    send('BGSAVE');
    const file = written[0]!;
    expect([send('SET k after')(), file.chunks.length]).toEqual(['+OK\r\n', 1]);
    file.capacity = Number.POSITIVE_INFINITY;
    file.events.drained();
    nodes.settle();
    expect([file.state, file.has('before'), file.has('after')]).toEqual(['committed', true, false]);
    file.events.closed(undefined);
    expect(info('rdb_changes_since_last_save')).toBe('1');
  });

  it.each([
    ['BGSAVE', 'FLUSHALL', '', ['aborted rdb']],
    ['BGSAVE', 'FLUSHALL', '3600 1', ['aborted rdb', 'new rdb']],
    ['BGREWRITEAOF', 'FLUSHALL', '', ['aborted aof', 'new aof']],
    ['BGSAVE', 'FLUSHDB', '', ['new rdb']],
  ])('by %s does not fail after %s, and with save "%s" leaves %j', (command, flush, save, files) => {
    const { written, send, info } = cluster({ save }, 1, { ...STRONG, lastDb: STRONG.db + 1 });
    for (let i = 0; i < 8; i++) send(`SETRANGE long${i} 40000 x`);
    for (const line of [command, flush]) send(line);
    if (written[0]!.state === 'aborted') written[0]!.events.closed('aborted');
    const isSaving = files.includes('new rdb') ? '1' : '0';
    expect([info('rdb_last_bgsave_status'), info('rdb_bgsave_in_progress')]).toEqual(['ok', isSaving]);
    expect(written.map(({ state, kinds }) => `${state === 'aborted' ? state : 'new'} ${kinds}`)).toEqual(files);
  });

  it('starts over, and does not fail, if a flush leaves more than it may hold', () => {
    const { nodes, node, written, send, info } = cluster({}, 1);
    for (let i = 0; i < 20; i++) send(`SETRANGE long${i} 100000 x`);
    const reply = send('SAVE');
    send('FLUSHDB');
    node.workingMemory.limits = { totalBytes: 1 << 20, heapBytes: 1 << 19 };
    nodes.advance(200);
    written[0]!.capacity = Number.POSITIVE_INFINITY;
    nodes.advance(40);
    expect(written[0]!.state).toBe('aborted');
    written[0]!.events.closed('aborted');
    expect([reply(), info('rdb_last_bgsave_status')]).toEqual(['', 'ok']);
    written[1]!.events.closed(undefined);
    expect([reply(), written[1]!.has('long')]).toEqual(['+OK\r\n', false]);
  });

  it('does not share a snapshot that began before it was requested', () => {
    const { nodes, written, send } = cluster();
    send('SAVE');
    send('SET k later');
    const second = send('SAVE');
    written[0]!.events.closed(undefined);
    nodes.advance(40);
    expect([second(), written[1]!.has('later')]).toEqual(['', true]);
  });

  it('does not advance LASTSAVE while a BGSAVE waits for a newer snapshot', () => {
    const { nodes, written, send } = cluster();
    const before = send('LASTSAVE')();
    send('SAVE');
    expect(send('BGSAVE')()).toBe('+Background saving started\r\n');
    nodes.advance(2_000);
    written[0]!.events.closed(undefined);
    expect(send('LASTSAVE')()).toBe(before);
    written[1]!.events.closed(undefined);
    expect(send('LASTSAVE')()).not.toBe(before);
  });

  it('shows a scheduled BGREWRITEAOF as in progress', () => {
    const { written, send, info } = cluster();
    send('BGSAVE');
    send('BGREWRITEAOF');
    expect([info('aof_rewrite_scheduled'), info('aof_rewrite_in_progress')]).toEqual(['1', '1']);
    for (const i of [0, 1]) {
      written[i]!.events.closed(undefined);
      expect(info('aof_rewrite_in_progress')).toBe(String(1 - i));
    }
  });

  it('in the background gives way to the save of SHUTDOWN', () => {
    const { nodes, written, send } = cluster({}, 0);
    send('BGREWRITEAOF');
    send('SHUTDOWN SAVE');
    expect(written[0]!.state).toBe('aborted');
    written[0]!.events.closed('aborted');
    nodes.advance(40);
    expect(written[1]!.kinds).toEqual(['rdb', 'aof']);
  });

  it('fails without a leader, and leaves the file alone', SLOW, () => {
    const { nodes, written, send, info } = cluster();
    for (const name of ['n2', 'n3']) nodes.kill(name);
    const replies = [send('SAVE'), send('SHUTDOWN SAVE')];
    nodes.advance(21_000);
    expect(replies.map(reply => reply())).toEqual([
      expect.stringMatching(/^-UNAVAILABLE no leader/),
      '-ERR Errors trying to SHUTDOWN. Check logs.\r\n',
    ]);
    expect([written, info('rdb_last_bgsave_status')]).toEqual([[], 'err']);
  });

  it('has the old value of a long string that is modified before its turn', SLOW, () => {
    const { nodes, written, send } = cluster({}, 0);
    for (const line of ['SETRANGE k 2200000 before', 'BGSAVE', 'SETRANGE k 2200000 after!']) send(line);
    expect(send('GETRANGE k -6 -1')()).toContain('after!');
    written[0]!.capacity = Number.POSITIVE_INFINITY;
    nodes.advanceUntil(() => written[0]!.state !== 'open');
    expect(['before', 'after!'].map(text => written[0]!.has(text))).toEqual([true, false]);
  });

  it('is cancelled by a shutdown, which waits until the temporary file is gone', () => {
    const { node, written, send } = cluster({}, 0);
    send('BGSAVE');
    let isClosed = false;
    node.saves!.close(5_000, () => {
      isClosed = true;
    });
    expect([written[0]!.state, isClosed]).toEqual(['aborted', false]);
    written[0]!.events.closed('aborted');
    expect(isClosed).toBe(true);
  });
});

describe('A save rule', () => {
  it('needs both its time and its changes, and waits 5 s after a failure', SLOW, () => {
    const { nodes, written, send } = cluster({ save: '5 2' });
    const savesAfter = (ms: number): number => {
      nodes.advance(ms);
      return written.length;
    };
    send('SET a 1');
    expect(savesAfter(3_000)).toBe(0);
    send('SET b 1');
    expect(savesAfter(200)).toBe(1);
    written[0]!.events.closed('ENOSPC');
    expect([savesAfter(4_800), savesAfter(400)]).toEqual([1, 2]);
    written[1]!.events.closed(undefined);
    send('MSET a 2 b 2');
    expect([savesAfter(4_800), savesAfter(400)]).toEqual([2, 3]);
  });

  it.each([
    ['BGSAVE', '+Background saving started\r\n'],
    ['BGREWRITEAOF', '+Background append only file rewriting started\r\n'],
    ['SAVE', ''],
  ])('gives way to %s, which gets a newer snapshot of all its files', (command, reply) => {
    const { nodes, written, send, info } = cluster({ save: '1 1', appendonly: 'yes' }, 0);
    send('SET a 1');
    nodes.advance(200);
    send('SET k later');
    expect([send(command)(), written[0]!.state]).toEqual([reply, 'aborted']);
    written[0]!.events.closed('aborted');
    expect(info('rdb_last_bgsave_status')).toBe('ok');
    const file = written[1]!;
    file.capacity = Number.POSITIVE_INFINITY;
    nodes.advance(40);
    expect([file.state, file.has('later'), file.kinds.toSorted()]).toEqual(['committed', true, ['aof', 'rdb']]);
  });

  it('also replaces the append-only file', () => {
    const { nodes, written, send } = cluster({ save: '1 1', appendonly: 'yes' });
    send('SET a 1');
    nodes.advance(200);
    expect(written.map(({ kinds }) => kinds)).toEqual([['rdb', 'aof']]);
  });
});

it.each([
  [1, 1],
  [1_000, 0.25],
])('With %i operations per tick, a background save gets a share of %d of the time', (perTick, share) => {
  const [tickMs, sliceMs, ticks] = [20, 4, 100];
  const pacer = new SavePacer(0, 0);
  let spentMs = 0;
  for (let tick = 1; tick <= ticks; tick++) {
    pacer.tick(tick * tickMs, tick * perTick);
    for (let ms = 0; ms < tickMs && !pacer.isSpent; ms += sliceMs) {
      pacer.spend(sliceMs);
      spentMs += sliceMs;
    }
  }
  expect(spentMs / (ticks * tickMs)).toBeCloseTo(share);
});
