import { randomBytes } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { ReplyBuffer } from '../../../src/protocol/resp/reply-buffer.ts';

const BYTES = randomBytes(9_000_000);

function write(buffer: ReplyBuffer, from: number): void {
  for (let at = from, i = 0; at < BYTES.length; i++) {
    const part = BYTES.subarray(at, at + [100, 9_000, 70_000, 300_000][i % 4]!);
    if (i % 3 === 0) buffer.raw(part);
    else buffer.copy(part, 0, part.length);
    at += part.length;
  }
}

describe('a long reply', () => {
  it.each([0, 100, 5_000_000, 7_000_000])('is freed as it is truncated to %i bytes, and as it is drained', length => {
    const buffer = new ReplyBuffer();
    write(buffer, 0);
    const lastBlock = buffer.reserve(1);
    buffer.truncate(length);
    expect(lastBlock.length).toBe(0);
    write(buffer, length);
    const drained = buffer.drain();
    write(buffer, 1);
    const parts = Array.from(drained, segment => ({ segment, copy: Buffer.from(segment) }));
    expect(Buffer.concat(parts.map(({ copy }) => copy)).equals(BYTES)).toBe(true);
    expect(parts.some(({ segment }) => segment.length === 0)).toBe(true);
  });
});
