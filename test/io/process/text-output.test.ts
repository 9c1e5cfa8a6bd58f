import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { TextOutput, type WriteBytes } from '../../../src/io/process/text-output.ts';

const MIB = 1 << 20;

/** A file on a disk with the given number of free bytes. A write is done when `settle` is called. */
class FakeFile {
  text = '';
  freeBytes = Number.POSITIVE_INFINITY;
  readonly #done: (() => void)[] = [];

  readonly write: WriteBytes = (bytes, done) => {
    const written = Math.min(bytes.length, this.freeBytes);
    this.freeBytes -= written;
    this.text += bytes.subarray(0, written);
    this.#done.push(() => done(written === 0 ? new Error('ENOSPC') : null, written));
  };

  settle(): void {
    for (let done = this.#done.shift(); done !== undefined; done = this.#done.shift()) done();
  }
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

describe('Output', () => {
  it('is written in order, one write at a time', () => {
    const file = new FakeFile();
    const output = new TextOutput(file.write);
    for (const line of ['a\n', 'b\n', 'c\n']) output.write(line);
    expect(file.text).toBe('a\n');
    file.settle();
    expect(file.text).toBe('a\nb\nc\n');
  });

  it('that a full disk refuses is written when space is free again, from the byte where it stopped', () => {
    const file = new FakeFile();
    const output = new TextOutput(file.write);
    file.freeBytes = 3;
    output.write('first\n');
    file.settle();
    output.write('second\n');
    vi.advanceTimersByTime(5_000);
    file.settle();
    expect(file.text).toBe('fir');
    file.freeBytes = Number.POSITIVE_INFINITY;
    vi.advanceTimersByTime(1_000);
    file.settle();
    expect(file.text).toBe('first\nsecond\n');
    expect(output.takeDropped()).toBe(0);
  });

  it('is dropped while 1 MiB waits, and counted when the rest has been written', () => {
    const file = new FakeFile();
    const output = new TextOutput(file.write);
    const line = `${'x'.repeat(1023)}\n`;
    for (let i = 0; i < 3_000; i++) output.write(line);
    expect(output.takeDropped()).toBe(0);
    file.settle();
    expect(file.text).toHaveLength(MIB + line.length);
    expect([output.takeDropped(), output.takeDropped()]).toEqual([3_000 - 1_025, 0]);
  });

  it.each([
    ['while a write is in progress', false],
    ['after a write has failed', true],
  ])('that waits when the process exits is handed to the system once, %s', (_, isFull) => {
    const file = new FakeFile();
    const output = new TextOutput(file.write);
    if (isFull) file.freeBytes = 0;
    output.write('a\n');
    if (isFull) file.settle();
    output.write('b\n');
    file.freeBytes = Number.POSITIVE_INFINITY;
    output.flush();
    expect(file.text).toBe('a\nb\n');
  });
});
