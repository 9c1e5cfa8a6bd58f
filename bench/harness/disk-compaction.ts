/** The phase `compaction` of `bench/disk-engines.ts`: steady overwrites of a full store, and a restart after them. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createHistogram } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Engine } from './disk-contestants.ts';
import { memoryOf, processorSeconds } from './proc.ts';

const KEY_BYTES = 25;
const VALUE_BYTES = 120;
const WRITES_A_MS = 40;
const MIB = 2 ** 20;

/** Records with numbers. Each value says which write it is of. */
class Records {
  readonly #lastWrite: Uint32Array;
  #writes = 0;

  constructor(count: number) {
    this.#lastWrite = new Uint32Array(count);
  }

  write(engine: Engine, record: number): void {
    const key = Buffer.allocUnsafe(KEY_BYTES).fill('k');
    key.writeUInt32BE(Math.imul(record + 1, 0x9e3779b1) >>> 0, 4);
    key.writeUInt32BE(record, 8);
    const value = Buffer.allocUnsafe(VALUE_BYTES).fill('v');
    this.#lastWrite[record] = ++this.#writes;
    value.writeUInt32BE(this.#writes);
    engine.put(key, value);
  }

  /** @throws unless the engine shows each record once, in the order of keys, with its last value. */
  async readAll(engine: Engine): Promise<void> {
    const wordAt = (bytes: Uint8Array, at: number): number =>
      ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0;
    let [right, wrong, before] = [0, 0, -1];
    await engine.scan((key, value) => {
      if (wordAt(key, 4) > before && wordAt(value, 0) === this.#lastWrite[wordAt(key, 8)]) right++;
      else wrong++;
      before = wordAt(key, 4);
    });
    if (right < this.#lastWrite.length || wrong > 0)
      throw new Error(`${right} records came back, and ${wrong} that are old or out of order`);
  }
}

export async function overwriteAndRestart(
  engine: Engine,
  count: number,
  directory: string,
  reopen: () => Promise<Engine>,
): Promise<Record<string, number>> {
  const records = new Records(count);
  for (let record = 0; record < count; record++) {
    records.write(engine, record);
    if (record % 5000 === 0 || record === count - 1) await flush(engine);
  }
  await mergesAreOver();
  const figures = await overwrite(engine, records, count, directory);
  const peakMib = memoryOf(process.pid).peakBytes / MIB;
  await engine.close();
  const startMs = performance.now();
  await records.readAll(await reopen());
  return { ...figures, 'peak memory MiB': peakMib, 'restart s': (performance.now() - startMs) / 1000 };
}

/** Makes as many writes as there are records. A write's latency counts from the moment at which it was due until it is durable. */
async function overwrite(
  engine: Engine,
  records: Records,
  count: number,
  directory: string,
): Promise<Record<string, number>> {
  const micros = createHistogram();
  const sizes: number[] = [];
  const timer = setInterval(() => sizes.push(bytesIn(directory) / MIB), 200);
  const [startMs, startSeconds] = [performance.now(), processorSeconds('self')];
  let written = 0;
  while (written < count) {
    const due = Math.floor((performance.now() - startMs) * WRITES_A_MS);
    if (due - written < WRITES_A_MS) {
      await sleep(1);
      continue;
    }
    for (let write = written; write < due; write++) records.write(engine, Math.floor(Math.random() * count));
    await flush(engine);
    const durableMs = performance.now() - startMs;
    for (; written < due; written++) micros.record(Math.ceil((durableMs - written / WRITES_A_MS) * 1000));
  }
  clearInterval(timer);
  return {
    'p50 ms': micros.percentile(50) / 1000,
    'p99 ms': micros.percentile(99) / 1000,
    'longest ms': micros.max / 1000,
    'µs of all threads a write': ((processorSeconds('self') - startSeconds) * 1e6) / written,
    'mean MiB': sizes.reduce((sum, size) => sum + size, 0) / sizes.length,
    'peak MiB': Math.max(...sizes),
  };
}

/** Waits for half a second in which this process has used at most a tenth of a processor. */
async function mergesAreOver(): Promise<void> {
  let beforeSeconds: number;
  do {
    beforeSeconds = processorSeconds('self');
    await sleep(500);
  } while (processorSeconds('self') - beforeSeconds > 0.05);
}

function flush(engine: Engine): Promise<void> {
  return new Promise(resolve => engine.flush(resolve));
}

function bytesIn(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  // Another thread may delete a file meanwhile.
  return names.reduce((sum, name) => sum + (statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0), 0);
}
