import { RdbOutput } from '../../../src/protocol/rdb/rdb-output.ts';
import { sealed } from './payloads.ts';

/** Makes payloads in the encodings of former versions of Redis, which Redis 7.0 reads and no longer writes. */

/** Shorter lengths take one byte. */
const LONG = 254;

/** A ziplist element, without the length of the previous one. */
function ziplistElement(element: string | number): Buffer {
  const output = new RdbOutput();
  if (typeof element === 'string') {
    const { length } = element;
    if (length < 64) output.u8(length);
    else if (length < 16_384) output.u16(0x4000 | length);
    else {
      output.u8(0x80);
      output.u32(length);
    }
    output.raw(Buffer.from(element));
  } else if (element >= 0 && element <= 12) output.u8(0xf1 + element);
  else {
    const [first, bytes] = (
      [
        [0xfe, 1],
        [0xc0, 2],
        [0xf0, 3],
        [0xd0, 4],
      ] as const
    ).find(([, bytes]) => Math.abs(element + 0.5) < 2 ** (8 * bytes - 1)) ?? [0xe0, 8];
    output.u8(first);
    output.littleEndian(element, bytes);
  }
  return Buffer.from(output.view());
}

function ziplist(elements: readonly (string | number)[]): Buffer {
  const output = new RdbOutput();
  let before = 0;
  let last = 0;
  for (const element of elements) {
    const start = output.length;
    if (before < LONG) output.u8(before);
    else {
      output.u8(LONG);
      output.littleEndian(before, 4);
    }
    output.raw(ziplistElement(element));
    last = start;
    before = output.length - start;
  }
  const whole = new RdbOutput();
  whole.littleEndian(output.length + 11, 4);
  whole.littleEndian(last + 10, 4);
  whole.littleEndian(elements.length, 2);
  whole.raw(output.view());
  whole.u8(0xff);
  return whole.view();
}

/** Alternating fields and values. Each value is followed by a free byte. */
function zipmap(words: readonly string[]): Buffer {
  const output = new RdbOutput();
  output.u8(words.length / 2);
  for (const [i, word] of words.entries()) {
    if (word.length < LONG) output.u8(word.length);
    else {
      output.u8(LONG);
      output.littleEndian(word.length, 4);
    }
    if (i % 2 === 1) output.u8(1);
    output.raw(Buffer.from(word));
    if (i % 2 === 1) output.u8(0);
  }
  output.u8(0xff);
  return output.view();
}

function payload(encoding: number, write: (output: RdbOutput) => void): string {
  const output = new RdbOutput();
  write(output);
  return sealed(encoding, [output.view()]);
}

const ELEMENTS = [
  'a',
  '',
  'x'.repeat(100),
  'y'.repeat(20_000),
  'z',
  0,
  12,
  13,
  -1,
  127,
  -129,
  40_000,
  9_000_000,
  -(2 ** 40),
];
const PAIRS = ['a', 1, 'b', 'x'.repeat(300), 'c', -5];

/** Payloads, by the command that reads the whole value. */
export const OLD_PAYLOADS: readonly (readonly [payload: string, look: readonly string[]])[] = [
  [payload(10, output => output.string(ziplist(ELEMENTS))), ['LRANGE', 'k', '0', '-1']],
  [
    payload(14, output => {
      output.count(2);
      for (const elements of [ELEMENTS, ['more']]) output.string(ziplist(elements));
    }),
    ['LRANGE', 'k', '0', '-1'],
  ],
  [
    payload(1, output => {
      output.count(2);
      for (const item of ['a', '5']) output.string(Buffer.from(item));
    }),
    ['LRANGE', 'k', '0', '-1'],
  ],
  [payload(13, output => output.string(ziplist(PAIRS))), ['HGETALL', 'k']],
  [payload(9, output => output.string(zipmap(['a', '1', 'b', 'x'.repeat(300)]))), ['HGETALL', 'k']],
  [
    payload(12, output => output.string(ziplist(['a', 1, 'b', '2.5', 'c', 'inf']))),
    ['ZRANGE', 'k', '0', '-1', 'WITHSCORES'],
  ],
  [
    payload(3, output => {
      output.count(4);
      for (const [member, score] of [
        ['a', '\x031.5'],
        ['b', '\xfe'],
        ['c', '\xff'],
        ['d', '\x0517e+3'],
      ] as const) {
        output.string(Buffer.from(member));
        output.raw(Buffer.from(score, 'latin1'));
      }
    }),
    ['ZRANGE', 'k', '0', '-1', 'WITHSCORES'],
  ],
];
