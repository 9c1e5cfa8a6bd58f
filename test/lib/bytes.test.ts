import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteReader, MalformedMessageError } from '../../src/lib/byte-reader.ts';
import { ByteWriter } from '../../src/lib/byte-writer.ts';
import { crc16 } from '../../src/protocol/redis/crc16.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';

const field = fc.oneof(
  fc.record({ kind: fc.constant('u8' as const), value: fc.nat(0xff) }),
  fc.record({ kind: fc.constant('u16' as const), value: fc.nat(0xffff) }),
  fc.record({ kind: fc.constant('u32' as const), value: fc.nat(0xffff_ffff) }),
  fc.record({ kind: fc.constant('f64' as const), value: fc.double({ noNaN: true }) }),
  fc.record({ kind: fc.constant('text' as const), value: fc.string({ unit: 'grapheme' }) }),
  fc.record({ kind: fc.constant('bytes' as const), value: fc.uint8Array({ maxLength: 9000 }).map(Buffer.from) }),
);

function write(out: ByteWriter, { kind, value }: { kind: string; value: unknown }): void {
  (out as unknown as Record<string, (value: unknown) => void>)[kind]!(value);
}

function read(input: ByteReader, { kind }: { kind: string }): unknown {
  return (input as unknown as Record<string, () => unknown>)[kind]!();
}

describe('ByteReader and ByteWriter', () => {
  it.each([3, 100])('copy %i bytes from a message to an offset in another Buffer', length => {
    const message = Buffer.alloc(length + 1, 'x');
    const input = new ByteReader();
    input.open(message);
    const target = Buffer.alloc(length + 2, '.');
    input.copy(length, target, 1);
    expect(target.toString()).toBe(`.${'x'.repeat(length)}.`);
    expect(() => input.copy(2, target, 0)).toThrow(MalformedMessageError);
  });

  it('read what was written, and refuse every message that ends too early', async () => {
    await fc.assert(
      fc.property(fc.array(field, { minLength: 1, maxLength: 12 }), fc.nat(), (fields, cut) => {
        const out = new ByteWriter(16);
        for (const each of fields) write(out, each);
        const message = Buffer.from(out.view());
        const input = new ByteReader();
        input.open(message);
        expect(fields.map(each => read(input, each))).toEqual(fields.map(({ value }) => value));
        expect(input.remaining).toBe(0);
        input.open(message.subarray(0, cut % message.length));
        expect(() => fields.map(each => read(input, each))).toThrow(MalformedMessageError);
      }),
    );
  });

  it('read a text as a name, whichever names came before', async () => {
    // Short names of few characters collide. The UTF-8 of the last is the Latin-1 of the two before it.
    const names = fc.array(fc.string({ unit: fc.constantFrom('a', 'b', 'Ã', '©', 'é'), maxLength: 4 }), {
      size: 'large',
    });
    await fc.assert(
      fc.property(names, written => {
        const out = new ByteWriter();
        for (const name of written) out.text(name);
        const input = new ByteReader();
        input.open(out.view());
        expect(written.map(() => input.name())).toEqual(written);
      }),
    );
  });

  it('a view shows the current message, whatever the lengths of earlier ones', () => {
    const out = new ByteWriter(4);
    const shown = (text: string) => {
      out.reset();
      out.raw(Buffer.from(text));
      return String(out.view());
    };
    expect(shown('abc')).toBe('abc');
    // Replaces the buffer without taking a view.
    out.raw(Buffer.alloc(100));
    expect(shown('xyz')).toBe('xyz');
    expect(shown('four')).toBe('four');
  });

  it.each([
    ['short-lived', true, 0],
    ['reused', false, 1 << 20],
  ])('only a short-lived writer frees a large buffer that it outgrows: %s', (_, isShortLived, left) => {
    const bytes = Buffer.alloc(1 << 20, 'abc');
    const out = new ByteWriter(4, isShortLived);
    out.raw(bytes);
    const { buffer } = out.view();
    out.raw(bytes);
    expect(buffer.byteLength).toBe(left);
    expect(out.view().equals(Buffer.concat([bytes, bytes]))).toBe(true);
  });

  it('a count that the message is too short for is refused before memory is allocated', () => {
    const input = new ByteReader();
    input.open(Buffer.from('ffffffff00', 'hex'));
    expect(() => input.count(1)).toThrow(MalformedMessageError);
  });
});

describe('slots', () => {
  it('come from the checksum that is computed bit by bit, for any part of a key', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 30, size: 'max' }), fc.nat(5), fc.nat(5), (bytes, start, cut) => {
        const end = Math.max(0, bytes.length - cut);
        let crc = 0;
        for (const byte of bytes.subarray(start, end)) {
          crc ^= byte << 8;
          for (let bit = 0; bit < 8; bit++) crc = (crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1) & 0xffff;
        }
        expect(crc16(bytes, start, end)).toBe(crc);
      }),
    );
  });

  it('come from the first hash tag, wherever the braces are', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: fc.constantFrom(...'{}abcdef'), maxLength: 14, size: 'max' }), key => {
        const hashed = /^[^{]*\{([^}]+)\}/.exec(key)?.[1] ?? key;
        expect(slotOf(Buffer.from(key))).toBe(crc16(Buffer.from(hashed)) & 16_383);
      }),
    );
  });

  it('equal those of Redis Cluster, hash tags included', () => {
    expect(crc16(Buffer.from('123456789'))).toBe(0x31c3);
    expect(slotOf(Buffer.from('foo'))).toBe(12_182);
    expect(slotOf(Buffer.from('{user1000}.following'))).toBe(slotOf(Buffer.from('{user1000}.followers')));
    expect(slotOf(Buffer.from('foo{}{bar}'))).toBe(crc16(Buffer.from('foo{}{bar}')) & 16_383);
    expect(slotOf(Buffer.from('foo{{bar}}zap'))).toBe(crc16(Buffer.from('{bar')) & 16_383);
  });
});
