import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { assembleKernels } from '../../../scripts/write-vector-kernels.ts';
import { runAllSteps } from '../../../src/lib/steps.ts';
import { IntTable } from '../../../src/search/vector/int-table.ts';
import { KERNEL_MODULE_BASE64 } from '../../../src/search/vector/kernel-module.ts';
import { Batch, toProbe } from '../../../src/search/vector/segment.ts';
import { encodeVector, MAX_DIMENSIONS, type VectorSpec } from '../../../src/search/vector/vector-spec.ts';
import { VectorStore } from '../../../src/search/vector/vector-store.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { Model, SPEC, times } from './model.ts';

/** 128 of these vectors fill a segment. */
const LARGEST: VectorSpec = { ...SPEC, type: 'FLOAT64', dimensions: MAX_DIMENSIONS };

function refuseMemories(): void {
  const memory = vi.spyOn(Reflect.get(globalThis, 'WebAssembly'), 'Memory').mockThrow(new RangeError('no memory'));
  onTestFinished(() => memory.mockRestore());
}

describe('The kernels', () => {
  it('are assembled from their source', async () => {
    expect(KERNEL_MODULE_BASE64, 'run npm run kernels:write').toBe(await assembleKernels());
  });

  it('do not overflow with the longest integer vectors', () => {
    const model = new Model({ type: 'INT8', dimensions: MAX_DIMENSIONS });
    model.set(0, Array(MAX_DIMENSIONS).fill(127));
    const [found] = runAllSteps(model.index.nearest(model.query(Array(MAX_DIMENSIONS).fill(-128)), 1));
    expect(found!.distance).toBe(255 * 255 * MAX_DIMENSIONS);
  });

  it.each([
    ['FLOAT16', 1 + 2 ** -11, 0x3c00, 1],
    ['FLOAT16', 1 + 3 * 2 ** -11, 0x3c02, 1 + 2 ** -9],
    ['FLOAT16', -1.9999, 0xc000, 2],
    ['FLOAT16', 6e-8, 0x0001, 2 ** -24],
    ['FLOAT16', 65_519, 0x7bff, 65_504],
    ['FLOAT16', 65_520, 0x7c00, Infinity],
    ['BFLOAT16', Math.PI, 0x4049, 3.140625],
    ['BFLOAT16', -1e39, 0xff80, Infinity],
  ] as const)('read the nearest %s to %d', (type, value, bits, magnitude) => {
    const spec = { ...SPEC, type, dimensions: 1 };
    const blob = encodeVector(spec, [value]);
    expect([Buffer.from(blob).readUInt16LE(), toProbe(spec, blob).norm]).toEqual([bits, magnitude]);
  });
});

describe('Vector storage', () => {
  it('keeps its vectors while it grows and shrinks by segments', () => {
    const store = new VectorStore(LARGEST);
    const origin = toProbe(LARGEST, new Uint8Array(8 * MAX_DIMENSIONS));
    const numbers = new Float64Array(MAX_DIMENSIONS);
    const expected: number[] = [];
    for (const [length, maxCapacity] of [
      [3, 8],
      [130, 256],
      [100, 128],
      [1, 8],
    ] as const) {
      while (store.length < length) {
        numbers[MAX_DIMENSIONS - 1] = store.length;
        store.fit(store.length + 1);
        expected.push(store.push(toProbe(LARGEST, new Uint8Array(numbers.buffer))) ** 2);
      }
      for (; store.length > length; store.fit(store.length)) {
        store.swapRemove(0);
        expected[0] = expected.pop()!;
      }
      expect(times(length, slot => store.distance(origin, slot))).toEqual(expected);
      const batch = Object.assign(new Batch(), { count: 3 });
      batch.slots.set([0, length - 1, length >> 1]);
      store.measure(origin, batch);
      expect(times(3, i => batch.distances[i])).toEqual(times(3, i => expected[batch.slots[i]!]));
      expect(store.capacity).toBeLessThanOrEqual(maxCapacity);
    }
  });

  it('returns a large result in steps, and counts deleted vectors until their memory is freed', SLOW, () => {
    const model = new Model({ dimensions: 1 });
    for (let id = 0; id < 70_000; id++) model.index.set(id, [encodeVector(model.spec, [id])]);
    const { bytes } = model.index;
    for (let id = 0; id < 35_000; id++) model.set(id);
    expect(model.index.bytes).toBeGreaterThan(0.6 * bytes);
    const search = () => model.index.nearest(model.query([0]), 1e6);
    expect(runAllSteps(search()).filter(({ id }, i) => id === 35_000 + i)).toHaveLength(35_000);
    expect([...search()].length).toBeGreaterThan(45);
    for (let id = 35_000; id < 40_000; id++) model.set(id);
    expect(model.index.bytes).toBeLessThan(0.5 * bytes);
  });

  it('works without further WebAssembly memories', () => {
    new Model().fill(1);
    refuseMemories();
    const model = new Model({ dimensions: 8192, type: 'FLOAT64' }).fill(12);
    const point = model.randomPoint();
    model.set(0, ...times(24, () => point));
    expect(runAllSteps(model.index.nearest(model.query(point), 99))).toEqual(model.scan(point, model.query(point)));
  });

  it('resumes maintenance after a failed allocation', () => {
    const model = new Model().fill(50);
    const { reserve } = IntTable.prototype;
    let calls = 0;
    plant(IntTable.prototype, 'reserve', {
      value(this: IntTable, rows: number) {
        if (++calls === 20) throw new RangeError('no memory');
        reserve.call(this, rows);
      },
    });
    expect(() => model.catchUp()).toThrow(RangeError);
    expect(model.catchUp().index.size).toBe(50);
  });
});
