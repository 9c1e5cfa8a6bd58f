import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { afterEach, describe, expect, test, vi } from 'vitest';
import {
  closeAll,
  expectTalk,
  halfDeafRelay,
  impostor,
  join,
  rawPeer,
  startBus,
  stranger,
  text,
  until,
} from './support.ts';

const MIB = 1_048_576;

afterEach(closeAll);

describe('two buses', () => {
  test('exchange messages, each on its own link', async () => {
    const [a, b] = [await startBus({ name: 'a' }), await startBus({ name: 'b' })];
    await join(a, b);
    expect(a.bus.send('b', Buffer.from('head '), Buffer.from('body'))).toBe(true);
    await until(() => b.messages.length === 1);
    expect(b.messages.map(({ from, message }) => [from, text(message)])).toEqual([['a', 'head body']]);
    await expectTalk(b, a);
    expect(a.bus.agreement('b')?.peer).toEqual(b.identity);
    expect(a.bus.send('nobody', Buffer.from('x'))).toBe(false);
    expect(['b', 'nobody'].map(name => a.bus.hasLinkFrom(name))).toEqual([true, false]);
    await b.bus.close(0);
    await until(() => !a.bus.hasLinkFrom('b'));
  });

  test('deliver small messages in order, and large ones unchanged', async () => {
    const [a, b] = [await startBus({ name: 'a' }), await startBus({ name: 'b' })];
    await join(a, b);
    const long = [randomBytes(3 * MIB), randomBytes(70_000), randomBytes(MIB)];
    for (let i = 0; i < 3_000; i++) {
      expect(a.bus.send('b', Buffer.from(`${i}`), Buffer.alloc(i % 7 === 0 ? 5_000 : 5))).toBe(true);
      if (i % 1_000 === 0) a.bus.send('b', Buffer.from('long'), long[i / 1_000]);
    }
    await until(() => b.messages.length === 3_003);
    const isLong = ({ message }: { message: Buffer }): boolean => text(message.subarray(0, 4)) === 'long';
    const small = b.messages.filter(message => !isLong(message));
    expect(small.map(({ message }) => Number.parseInt(text(message), 10))).toEqual([...Array(3_000).keys()]);
    const received = b.messages.filter(isLong);
    expect(received.map(({ message }, i) => message.subarray(4).equals(long[i]!))).toEqual([true, true, true]);
  });

  // A read has eight messages. Those that the stream has buffered are delivered in the same iteration.
  test.for([
    { othersMs: 0, least: 8, most: 40 },
    { othersMs: 100, least: 100, most: 160 },
  ])('read a backlog in order, with a share of each iteration, whose other work takes $othersMs ms', async expected => {
    const [COUNT, BYTES] = [2_000, 8_192];
    const numbers: number[] = [];
    const onMessage = (_from: string, message: Buffer): void => void numbers.push(message.readUInt16BE());
    const [a, b] = [await startBus({ name: 'a' }), await startBus({ name: 'b', onMessage })];
    await join(a, b);
    let otherWorkMs = performance.now();
    // Each message takes a millisecond.
    vi.spyOn(performance, 'now').mockImplementation(() => otherWorkMs + numbers.length);
    for (let i = 0; i < COUNT; i++) a.bus.send('b', Buffer.from([i >> 8, i & 0xff]), Buffer.alloc(BYTES));
    let mostAtOnce = 0;
    for (let before = 0; before < COUNT; before = numbers.length) {
      await nextIteration();
      if (numbers.length > before) otherWorkMs += expected.othersMs;
      mostAtOnce = Math.max(mostAtOnce, numbers.length - before);
    }
    expect(numbers).toEqual([...Array(COUNT).keys()]);
    expect(mostAtOnce).toBeGreaterThanOrEqual(expected.least);
    expect(mostAtOnce).toBeLessThanOrEqual(expected.most);
  });

  test('let small messages overtake a large one, but not one of sendOrdered', async () => {
    const order: string[] = [];
    const onMessage = (_from: string, message: Buffer): void =>
      void order.push(message.length > MIB ? 'long' : text(message));
    const [a, b] = [await startBus({ name: 'a' }), await startBus({ name: 'b', onMessage })];
    await join(a, b);
    a.bus.send('b', Buffer.alloc(64 * MIB - 1_000));
    expect(a.bus.sendOrdered('b', Buffer.from('barrier'))).toBe(true);
    for (let i = 0; i < 10; i++) {
      const probe = `probe ${i}`;
      expect(a.bus.send('b', Buffer.from(probe))).toBe(true);
      await until(() => order.includes(probe));
      if (i < 5) expect(order).not.toContain('long');
    }
    await until(() => order.includes('barrier'));
    expect(order.indexOf('long')).toBeLessThan(order.indexOf('barrier'));
  });

  test('report a restarted peer as down before its new actor is up', async () => {
    const a = await startBus({ name: 'a' });
    const before = await startBus({ name: 'b', start: '01' });
    await join(a, before);
    await before.bus.close(0);
    const after = await startBus({ name: 'b', start: '02', port: before.address.port });
    after.bus.dial(a.address);
    await until(() => a.reports.includes('up b.02') && a.reports.includes('heard b.02'));
    expect(a.reports.filter(report => !/heard|silent/.test(report))).toEqual(['up b.01', 'down b', 'up b.02']);
    expect(a.reports.filter(report => /heard|silent/.test(report))).toEqual([
      'heard b.01',
      'silent b.01',
      'heard b.02',
    ]);
    await expectTalk(a, after);
  });

  test('replace the link to an old actor as soon as they are linked to a new one of its name', async () => {
    // The first `b` is still there, as a suspended process: its connections stay open.
    const a = await startBus({ name: 'a' });
    const old = await startBus({ name: 'b', start: '01' });
    await join(a, old);
    const successor = await startBus({ name: 'b', start: '02' });
    a.bus.dial(successor.address);
    await until(() => a.reports.includes('up b.02'));
    expect(a.reports.filter(report => !/heard|silent/.test(report))).toEqual(['up b.01', 'down b', 'up b.02']);
    successor.bus.dial(a.address);
    await until(() => a.reports.includes('heard b.02'));
    expect(a.reports.indexOf('silent b.01')).toBeLessThan(a.reports.indexOf('heard b.02'));
  });

  test('refuse a second process with the name of a live peer, and accept it under another name', async () => {
    const a = await startBus({ name: 'a', mayBeRunning: ({ actor }) => actor === 'b.01' });
    const first = await startBus({ name: 'b', start: '01' });
    await join(a, first);
    const second = await startBus({ name: 'b', start: '02' });
    const relay = await halfDeafRelay(second.address);
    a.bus.dial(relay.address);
    await until(() => relay.ends() === 1 || a.reports.includes('up b.02'));
    second.bus.dial(a.address);
    await until(() => second.reports.length > 0);
    expect(second.reports[0]).toMatch(/^refused another running node is named b,/);
    await expectTalk(a, first);
    expect(a.reports).toHaveLength(2);
    await second.bus.close(0);
    const renamed = await startBus({ name: 'c', announced: relay.address });
    relay.lead(renamed.address);
    renamed.bus.dial(a.address);
    await until(() => a.reports.includes('up c.0a'));
    expect(a.reports).not.toContain('down b');
  });

  test('dial a peer again as soon as its new actor connects, even if the old connection is still open', async () => {
    const a = await startBus({ name: 'a', limits: { stallTimeoutMs: 1e9 } });
    const old = await startBus({ name: 'b', start: '01' });
    const relay = await halfDeafRelay(old.address);
    a.bus.dial(relay.address);
    await until(() => a.reports.includes('up b.01'));
    const successor = await startBus({ name: 'b', start: '02' });
    relay.lead(successor.address);
    successor.bus.dial(a.address);
    await until(() => a.reports.includes('up b.02'));
    expect(a.reports.indexOf('down b')).toBeLessThan(a.reports.indexOf('up b.02'));
    await expectTalk(a, successor);
  });

  test('link again after the connection breaks', async () => {
    const a = await startBus({ name: 'a' });
    const relayed: Socket[] = [];
    const b = await startBus({ name: 'b' });
    const relay = await impostor(async socket => {
      const onward = await stranger(b.address);
      relayed.push(socket, onward);
      socket.pipe(onward).on('error', () => {});
      onward.pipe(socket);
    });
    a.bus.dial(relay);
    for (let round = 1; round <= 3; round++) {
      await until(() => a.reports.filter(report => report === 'up b.0a').length === round);
      await expectTalk(a, b);
      for (const socket of relayed.splice(0)) socket.destroy();
      await until(() => a.reports.filter(report => report === 'down b').length === round);
    }
  });

  test('dial at once, whatever the back-off, when the peer connects', async () => {
    const a = await startBus({ name: 'a', limits: { backoffMinMs: 1_000_000, backoffMaxMs: 1_000_000 } });
    const nobody = await startBus({ name: 'b' });
    await nobody.bus.close(0);
    a.bus.dial(nobody.address);
    await until(() => a.logs.some(line => line.event === 'cannot connect to a peer'));
    const b = await startBus({ name: 'b', port: nobody.address.port });
    b.bus.dial(a.address);
    await until(() => a.reports.includes('up b.0a'));
  });

  test('send queued messages before they close', async () => {
    const [a, b] = [await startBus({ name: 'a' }), await startBus({ name: 'b' })];
    await join(a, b);
    a.bus.send('b', randomBytes(5 * MIB));
    for (let i = 0; i < 100; i++) a.bus.send('b', Buffer.from(`${i}`));
    await a.bus.close(10_000);
    await until(() => b.messages.length === 101);
    await until(() => b.reports.includes('silent a.0a') && b.reports.includes('down a'));
  });

  test('close within the deadline even if the peer reads nothing', async () => {
    const a = await startBus({ name: 'a' });
    const b = await startBus({ name: 'b' });
    const relay = await halfDeafRelay(b.address);
    a.bus.dial(relay.address);
    await until(() => a.reports.includes('up b.0a'));
    relay.deafen();
    a.bus.send('b', Buffer.alloc(40 * MIB));
    await a.bus.close(50);
    expect(a.reports).not.toContain('down b');
  });

  test('do not dial again while they close', async () => {
    const a = await startBus({ name: 'a', limits: { backoffMinMs: 1, backoffMaxMs: 1 } });
    const [b, c] = [await startBus({ name: 'b' }), await startBus({ name: 'c' })];
    const [toB, toC] = [await halfDeafRelay(b.address), await halfDeafRelay(c.address)];
    a.bus.dial(toB.address);
    a.bus.dial(toC.address);
    await until(() => a.reports.includes('up b.0a') && a.reports.includes('up c.0a'));
    toC.deafen();
    a.bus.send('c', Buffer.alloc(40 * MIB));
    await a.bus.close(300);
    expect([toB.dials(), toC.dials()]).toEqual([1, 1]);
  });
});

describe('one peer', () => {
  test('has one link, however many addresses lead to it', async () => {
    const [a, b] = [await startBus({ name: 'a' }), await startBus({ name: 'b' })];
    a.bus.dial({ host: 'localhost', port: b.address.port });
    a.bus.dial(b.address);
    a.bus.dial(b.address);
    await until(() => a.reports.includes('up b.0a'));
    await expectTalk(a, b);
    a.bus.dial({ host: '127.0.0.2', port: b.address.port }); // the listener is on 127.0.0.1 alone
    await until(() => a.logs.some(line => line.event === 'cannot connect to a peer'));
    expect(a.reports).toEqual(['up b.0a']);
    expect(b.reports).toEqual(['heard a.0a']);
  });

  test('is reached by its other address when the first is dropped', async () => {
    const [a, b] = [await startBus({ name: 'a' }), await startBus({ name: 'b' })];
    a.bus.dial(b.address);
    await until(() => a.reports.includes('up b.0a'));
    a.bus.dial({ host: 'localhost', port: b.address.port });
    await expectTalk(a, b);
    a.bus.disconnect(b.address);
    expect(a.bus.send('b', Buffer.from('x'))).toBe(false);
    expect(a.reports).toEqual(['up b.0a']); // no event is reported from within a call
    await until(() => a.reports.length === 3);
    expect(a.reports).toEqual(['up b.0a', 'down b', 'up b.0a']);
    await expectTalk(a, b);
  });

  test('that is the node itself is not dialled again, and not logged', async () => {
    const a = await startBus({ name: 'a' });
    const seen: number[] = [];
    const relay = await impostor(async socket => {
      seen.push(1);
      const onward = await stranger(a.address);
      socket.pipe(onward).on('error', () => {});
      onward.pipe(socket);
      socket.on('close', () => seen.push(0));
    });
    a.bus.dial(relay); // an attacker could relay the node's own bytes to it like this
    await until(() => seen.includes(0));
    expect([a.reports, a.logs]).toEqual([[], []]);
    expect(seen).toEqual([1, 0]);
  });

  test('has one incoming link, the newest, and no message arrives from the previous one', async () => {
    const a = await startBus({ name: 'a' });
    const first = await rawPeer(a, 'raw');
    first.resume();
    const second = await rawPeer(a, 'raw');
    second.resume();
    first.write(Buffer.from('\0\0\0\u0003old', 'latin1'));
    await until(() => first.destroyed);
    second.write(Buffer.from('\0\0\0\u0002ok', 'latin1'));
    await until(() => a.messages.length > 0);
    expect(a.messages.map(({ message }) => text(message))).toEqual(['ok']);
    expect(a.reports).toEqual(['heard raw.0f', 'heard raw.0f']);
  });

  test('that was found by --join is dialled for seedTimeoutMs, and kept once it is linked', async () => {
    const a = await startBus({ name: 'a', limits: { backoffMinMs: 1, backoffMaxMs: 1, tickMs: 5, seedTimeoutMs: 50 } });
    const b = await startBus({ name: 'b' });
    let lastMs = Number.POSITIVE_INFINITY;
    const nobody = await impostor(socket => {
      lastMs = performance.now();
      socket.destroy();
    });
    const isQuiet = () => performance.now() - lastMs > 500;
    a.bus.dialSeed(nobody);
    await until(() => {
      a.bus.dialSeed(b.address);
      return a.reports.includes('up b.0a');
    });
    await until(isQuiet);
    await expectTalk(a, b);
    a.bus.dialSeed(nobody);
    await until(() => !isQuiet());
    a.bus.dial(nobody);
    a.bus.dialSeed(nobody);
    const fromMs = performance.now();
    await until(() => lastMs > fromMs + 200);
    expect(a.reports).not.toContain('down b');
  });

  test('is not dialled after disconnect', async () => {
    const a = await startBus({ name: 'a', limits: { backoffMinMs: 1, backoffMaxMs: 1 } });
    let dialled = 0;
    const address = await impostor(socket => {
      dialled++;
      socket.destroy();
    });
    a.bus.dial(address);
    await until(() => dialled > 3);
    a.bus.disconnect(address);
    const marker = await startBus({ name: 'm' });
    const at = dialled;
    await join(a, marker); // time for a dial or two
    expect(dialled - at).toBeLessThanOrEqual(1);
  });
});
