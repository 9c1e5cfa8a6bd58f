import { describe, expect, it } from 'vitest';
import { ownCopy } from '../../../src/lib/own-bytes.ts';
import { PartialCommand } from '../../../src/protocol/resp/partial-command.ts';
import { RequestDecoder } from '../../../src/protocol/resp/request-decoder.ts';
import { encodeRequest } from '../../../src/protocol/resp/request-encoder.ts';
import { DEFAULT_REQUEST_LIMITS } from '../../../src/protocol/resp/request-limits.ts';
import { SLOW } from '../../support/long.ts';
import { drain } from './feeding.ts';

const CHUNK_BYTES = 65_536;
const MIB = 1024 * 1024;

function newDecoder(): RequestDecoder {
  const decoder = new RequestDecoder(DEFAULT_REQUEST_LIMITS);
  decoder.authenticated = true;
  return decoder;
}

/** The bytes of buffer memory that the result of `make` keeps alive. */
function heldBytes(make: () => unknown): number {
  const before = process.memoryUsage().arrayBuffers;
  const held = make();
  const after = process.memoryUsage().arrayBuffers;
  return held === undefined ? Number.NaN : after - before;
}

describe('the memory of an incomplete command', () => {
  it.each([1, 64])(
    'equals its size: a value of %i MiB in chunks of 64 KiB is decoded and leaves no memory in use',
    SLOW,
    mebibytes => {
      const value = Buffer.alloc(mebibytes * MIB, 'v');
      value.writeUInt32BE(0xdeadbeef, value.length - 4);
      const input = encodeRequest(['SET', 'k', value]);
      const decoder = newDecoder();
      for (let at = 0; at + CHUNK_BYTES < input.length; at += CHUNK_BYTES) {
        decoder.push(input.subarray(at, at + CHUNK_BYTES));
        expect(decoder.next()).toBeUndefined();
        expect(decoder.bufferedBytes).toBe(at + CHUNK_BYTES);
      }
      decoder.push(input.subarray(input.length - (input.length % CHUNK_BYTES)));
      const request = decoder.next();
      expect(request?.[2]?.equals(value)).toBe(true);
      expect(decoder.bufferedBytes).toBe(0);
      expect(request?.[2]?.buffer.byteLength).toBe(input.length);
    },
  );

  it('is nothing for a header, whatever length it announces', () => {
    const held = heldBytes(() =>
      ['*1\r\n$536870912\r\n', '*1048576\r\n', '*1048576\r\n$536870912\r\nx'].map(text => {
        const decoder = newDecoder();
        decoder.push(Buffer.from(text));
        decoder.next();
        expect(decoder.bufferedBytes).toBe(text.length);
        return decoder;
      }),
    );
    expect(held).toBeLessThan(100_000);
  });

  it('does not include the chunk in which it began, unless it is a large part of it', () => {
    const chunk = Buffer.alloc(CHUNK_BYTES, 'x');
    const partial = new PartialCommand();
    partial.append(chunk, CHUNK_BYTES - 4095, CHUNK_BYTES);
    partial.append(chunk, 0, 4096);
    expect(partial.byteLength).toBe(4095 + 4096);
    chunk.fill('y');
    const command = partial.finish(Buffer.from('z'), 1).toString();
    expect(command).toBe(`${'x'.repeat(4095)}${'y'.repeat(4096)}z`);
    expect(partial.byteLength).toBe(0);
  });

  it(
    'grows with the bytes, not with the chunks: sent byte by byte it is at most three times the command’s size',
    SLOW,
    () => {
      const input = encodeRequest(['SET', 'k', Buffer.alloc(MIB, 'v')]);
      const decoder = newDecoder();
      const single = Buffer.alloc(1);
      let early = false;
      const held = heldBytes(() => {
        for (let at = 0; at < input.length - 1; at++) {
          single[0] = input[at]!;
          decoder.push(single);
          early ||= decoder.next() !== undefined;
        }
        return decoder;
      });
      expect(early).toBe(false);
      expect(decoder.bufferedBytes).toBe(input.length - 1);
      expect(held).toBeLessThan(3 * input.length);
      decoder.push(input.subarray(-1));
      expect(decoder.next()?.[2]?.length).toBe(MIB);
    },
  );

  it('is free as soon as its client has gone, without garbage collection', () => {
    const decoder = newDecoder();
    const held = heldBytes(() => {
      decoder.push(Buffer.from(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${64 * MIB}\r\n`));
      expect(decoder.next()).toBeUndefined();
      for (let sent = 0; sent < 60 * MIB; sent += CHUNK_BYTES) {
        decoder.push(Buffer.allocUnsafeSlow(CHUNK_BYTES));
        if (decoder.next() !== undefined) throw new Error('The command is not complete');
      }
      expect(decoder.bufferedBytes).toBeGreaterThan(60 * MIB);
      decoder.release();
      return decoder;
    });
    expect(held).toBeLessThan(MIB);
    expect(decoder.bufferedBytes).toBe(0);
  });

  it('leaves arguments in place that an earlier command has in the same chunk', () => {
    const decoder = newDecoder();
    const first = encodeRequest(['SET', 'k', 'v'.repeat(40_000)]);
    decoder.push(Buffer.concat([first, Buffer.from('*1\r\n$9000000\r\n'), Buffer.alloc(20_000)]));
    const value = decoder.next()?.[2];
    decoder.next();
    decoder.release();
    expect(value?.toString()).toBe('v'.repeat(40_000));
  });

  it.each([
    ['options', ['EX', '10']],
    ['a longer argument', ['x'.repeat(1000)]],
    ['another large value', ['k2', 'w'.repeat(3 * MIB), 'k3', 'u'.repeat(100)]],
  ])('holds %s behind a large value', (_, rest) => {
    const words = ['SET', 'k', 'v'.repeat(2 * MIB), ...rest];
    const input = encodeRequest(words);
    const decoder = newDecoder();
    let request: Buffer[] | undefined;
    for (let at = 0; at < input.length; at += 50_000) {
      decoder.push(Buffer.from(input.subarray(at, at + 50_000)));
      request ??= decoder.next();
    }
    expect(request?.map(String)).toEqual(words);
    expect(decoder.bufferedBytes).toBe(0);
  });

  it('is freed by an error', () => {
    const decoder = newDecoder();
    decoder.push(Buffer.from('*2\r\n$100000\r\n'));
    decoder.push(Buffer.alloc(100_000));
    expect(decoder.next()).toBeUndefined();
    expect(decoder.bufferedBytes).toBe(100_013);
    decoder.push(Buffer.from('XX'));
    expect(decoder.next()).toBeUndefined();
    expect(decoder.error).toBe('Protocol error: expected CRLF after bulk');
    expect(decoder.bufferedBytes).toBe(0);
  });
});

it('waiting commands keep none of the small packets that they arrived in, and take at most three times their size', () => {
  const input = Buffer.concat(Array(10_000).fill(encodeRequest(['SET', 'key', 'value'])));
  const decoder = newDecoder();
  decoder.push(input.subarray(0, 1));
  const single = Buffer.alloc(1);
  const held = heldBytes(() => {
    for (let at = 1; at < input.length; at++) {
      single[0] = input[at]!;
      decoder.push(single);
    }
    return decoder;
  });
  expect(held).toBeLessThan(3 * input.length);
  expect(decoder.bufferedBytes).toBe(input.length);
  expect(drain(decoder)).toEqual(Array(10_000).fill(['SET', 'key', 'value']));
  expect([decoder.error, decoder.bufferedBytes]).toEqual([undefined, 0]);
});

describe('the arguments', () => {
  it('of commands complete in their chunk are views of it, not copies', () => {
    const chunk = Buffer.concat([
      encodeRequest(['SET', 'a', '1']),
      encodeRequest(['SET', 'b', '2']),
      Buffer.from('*1\r'),
    ]);
    const decoder = newDecoder();
    decoder.push(chunk);
    for (let request = decoder.next(); request !== undefined; request = decoder.next()) {
      for (const arg of request.slice(1)) expect(arg.buffer).toBe(chunk.buffer);
    }
  });

  it('begin with a name that is one Buffer for all commands of that name', () => {
    const decoder = newDecoder();
    const chunk = Buffer.concat([encodeRequest(['SET', 'a', '1']), encodeRequest(['SET', 'b', '2'])]);
    decoder.push(chunk);
    const [first, second] = [decoder.next(), decoder.next()];
    chunk.fill(0);
    expect(`${first?.[0]}`).toBe('SET');
    expect(second?.[0]).toBe(first?.[0]);
  });

  it('of a command in several chunks have memory of their own', () => {
    const input = encodeRequest(['SET', 'a', '1']);
    const copy = Buffer.from(input);
    const decoder = newDecoder();
    decoder.push(input.subarray(0, 9));
    decoder.next();
    decoder.push(input.subarray(9));
    const request = decoder.next();
    input.fill(0);
    expect(encodeRequest(request ?? [])).toEqual(copy);
  });

  it('of a command in several long chunks leave none of them to the garbage collector', () => {
    const input = encodeRequest(['SET', 'a', 'x'.repeat(100_000)]);
    const chunks = [input.subarray(0, CHUNK_BYTES), input.subarray(CHUNK_BYTES)].map(part => ownCopy(part));
    const decoder = newDecoder();
    for (const chunk of chunks) decoder.push(chunk);
    expect(encodeRequest(decoder.next() ?? []).equals(input)).toBe(true);
    expect(chunks.map(({ buffer }) => buffer.detached)).toEqual([true, true]);
  });

  it('count as buffered until their command is taken', () => {
    const decoder = newDecoder();
    const ping = encodeRequest(['PING']);
    decoder.push(Buffer.concat([ping, ping]));
    expect(decoder.bufferedBytes).toBe(2 * ping.length);
    decoder.next();
    expect(decoder.bufferedBytes).toBe(ping.length);
    decoder.next();
    expect(decoder.bufferedBytes).toBe(0);
  });
});

describe('the work', () => {
  it(
    'is linear: for a pipeline of 20,000 commands byte by byte, and for a command of 200,000 arguments in small chunks',
    SLOW,
    () => {
      const pipeline = Buffer.concat(Array(20_000).fill(encodeRequest(['SET', 'key', 'value'])));
      const decoder = newDecoder();
      let count = 0;
      for (let at = 0; at < pipeline.length; at++) {
        decoder.push(pipeline.subarray(at, at + 1));
        while (decoder.next() !== undefined) count++;
      }
      expect(count).toBe(20_000);
      const wide = encodeRequest(Array(200_000).fill('x'));
      let request: Buffer[] | undefined;
      for (let at = 0; at < wide.length; at += 10) {
        decoder.push(wide.subarray(at, at + 10));
        request ??= decoder.next();
      }
      expect(request).toHaveLength(200_000);
    },
  );
});
