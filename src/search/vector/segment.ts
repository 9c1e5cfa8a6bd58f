import { KERNEL_MODULE_BASE64 } from './kernel-module.ts';
import { BLOCK_BYTES, MAX_DIMENSIONS, MAX_M, type VectorSpec, type VectorType, vectorBytes } from './vector-spec.ts';

/** The parts of the WebAssembly API that this file uses. TypeScript declares it only with the DOM types. */
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Memory: new (pages: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer };
  readonly Instance: new (module: object, imports: object) => { readonly exports: Kernels };
};

type Kernel = (addressA: number, addressB: number, bytes: number) => number;
type BatchKernel = (queueStart: number, queueEnd: number, sumsAddress: number, bytes: number) => void;
type KernelName = `${'dot' | 'l2'}_${VectorType}`;
type Kernels = Readonly<Record<KernelName, Kernel> & Record<`batch_${KernelName}`, BatchKernel>> & {
  quantize(toAddress: number, bytes: number): void;
};

/** A vector to measure distances from. Its bytes must not change while it is in use. */
export interface Probe {
  readonly bytes: Uint8Array;
  /** The Euclidean length. */
  readonly norm: number;
}

/** V8 reserves 8 GiB or more of address space per WebAssembly memory, so segments up to this size do without one. */
export const MAX_SMALL_BYTES = 1.25 * 2 ** 20;

/** More memories would leave too little of a 47-bit address space to scripts. They hold at least 256 GiB when full. */
const MAX_MEMORIES = 8_192;

const WASM_PAGE_BYTES = 65_536;
const MAX_VECTOR_BYTES = 8 * MAX_DIMENSIONS;
const MAX_BATCH = 2 * MAX_M;
/** A memory holds the latest probe at address 0, then the addresses and sums of a batch, then vectors. */
const QUEUE_ADDRESS = MAX_VECTOR_BYTES;
const SUMS_ADDRESS = QUEUE_ADDRESS + 4 * MAX_BATCH;
const DATA_ADDRESS = SUMS_ADDRESS + 8 * MAX_BATCH;

/** Slots to measure together, so that their cache misses overlap, and the results. It holds all links of a node. */
export class Batch {
  count = 0;
  readonly slots = new Int32Array(MAX_BATCH);
  readonly distances = new Float64Array(MAX_BATCH);
  readonly norms = new Float64Array(MAX_BATCH);
}

/** Each queued address's position in its batch, during one call of `measure`. */
const positions = new Int32Array(MAX_BATCH);

function paddedBytes(spec: VectorSpec): number {
  return Math.ceil(vectorBytes(spec) / BLOCK_BYTES) * BLOCK_BYTES;
}

/** A vector's norm follows it, which saves a cache miss. It is padded so that the next vector is aligned. */
const NORM_BYTES = 16;

/** The memory per stored vector. */
export function slotBytes(spec: VectorSpec): number {
  return paddedBytes(spec) + NORM_BYTES;
}

let kernelModule: object | undefined;
let scratch: KernelMemory | undefined;
/** How many more segments of this process may get a memory of their own. */
let memoriesLeft = MAX_MEMORIES;

/** A WebAssembly memory of fixed size. The OS commits it on first use. */
class KernelMemory {
  readonly kernels: Kernels;
  readonly bytes: Uint8Array;
  readonly addresses: Int32Array;
  readonly sums: Float64Array;
  #probe: Probe | undefined;

  constructor(dataBytes: number) {
    const pages = Math.ceil((DATA_ADDRESS + dataBytes) / WASM_PAGE_BYTES);
    const memory = new WebAssembly.Memory({ initial: pages, maximum: pages });
    kernelModule ??= new WebAssembly.Module(Buffer.from(KERNEL_MODULE_BASE64, 'base64'));
    this.kernels = new WebAssembly.Instance(kernelModule, { env: { memory } }).exports;
    this.bytes = new Uint8Array(memory.buffer);
    this.addresses = new Int32Array(memory.buffer, QUEUE_ADDRESS, MAX_BATCH);
    this.sums = new Float64Array(memory.buffer, SUMS_ADDRESS, MAX_BATCH);
  }

  load(probe: Probe, paddedLength: number): void {
    if (probe === this.#probe) return;
    this.#probe = probe;
    this.bytes.set(probe.bytes);
    if (probe.bytes.length < paddedLength) this.bytes.fill(0, probe.bytes.length, paddedLength);
  }
}

/** The memory that all plain segments share. It holds one vector besides the probe. */
function scratchMemory(): KernelMemory {
  scratch ??= new KernelMemory(MAX_VECTOR_BYTES);
  return scratch;
}

/** @returns undefined if the process is short of address space. */
function ownMemory(dataBytes: number): KernelMemory | undefined {
  if (memoriesLeft === 0) return undefined;
  try {
    const memory = new KernelMemory(dataBytes);
    memoriesLeft--;
    return memory;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return undefined;
  }
}

/** @returns a probe that refers to `bytes`. */
export function toProbe(spec: VectorSpec, bytes: Uint8Array): Probe {
  const memory = scratchMemory();
  const probe = { bytes, norm: Number.NaN };
  memory.load(probe, paddedBytes(spec));
  probe.norm = Math.sqrt(memory.kernels[`dot_${spec.type}`](0, 0, paddedBytes(spec)));
  return probe;
}

/** Whatever the metric of the field. */
export function euclideanDistance(spec: VectorSpec, a: Probe, { bytes }: Probe): number {
  const [memory, length] = [scratchMemory(), paddedBytes(spec)];
  memory.load(a, length);
  memory.bytes.fill(0, DATA_ADDRESS + bytes.length, DATA_ADDRESS + length).set(bytes, DATA_ADDRESS);
  return Math.sqrt(memory.kernels[`l2_${spec.type}`](0, DATA_ADDRESS, length));
}

/** A `FLOAT32` vector as `INT8`, scaled so that its largest element is ±127. Valid until the next distance or call. */
export function quantizedView(spec: VectorSpec, vector: Probe): Uint8Array {
  const memory = scratchMemory();
  memory.load(vector, paddedBytes(spec));
  memory.kernels.quantize(DATA_ADDRESS, paddedBytes(spec));
  return memory.bytes.subarray(DATA_ADDRESS, DATA_ADDRESS + spec.dimensions);
}

/**
 * An array of vectors with a fixed capacity. A large segment is a WebAssembly memory, which the kernels read in place.
 * A small one, or one that gets no such memory, is a plain buffer. It copies each vector to a shared memory to
 * measure it.
 */
export class Segment {
  readonly capacity: number;
  readonly #isL2: boolean;
  readonly #isCosine: boolean;
  readonly #isDouble: boolean;
  readonly #isPlain: boolean;
  readonly #vectorBytes: number;
  readonly #paddedBytes: number;
  readonly #stride: number;
  readonly #memory: KernelMemory;
  readonly #kernel: Kernel;
  readonly #batchKernel: BatchKernel;
  readonly #vectors: Uint8Array;
  /** The same memory as `#vectors`. */
  readonly #norms: Float64Array;

  /** @throws RangeError if the memory cannot be allocated. */
  constructor(spec: VectorSpec, capacity: number) {
    this.capacity = capacity;
    this.#isL2 = spec.metric === 'L2';
    this.#isCosine = spec.metric === 'COSINE';
    this.#isDouble = spec.type === 'FLOAT64';
    this.#vectorBytes = vectorBytes(spec);
    this.#paddedBytes = paddedBytes(spec);
    this.#stride = slotBytes(spec);
    const bytes = capacity * this.#stride;
    const own = bytes > MAX_SMALL_BYTES ? ownMemory(bytes) : undefined;
    this.#isPlain = own === undefined;
    this.#memory = own ?? scratchMemory();
    const name: KernelName = `${this.#isL2 ? 'l2' : 'dot'}_${spec.type}`;
    this.#kernel = this.#memory.kernels[name];
    this.#batchKernel = this.#memory.kernels[`batch_${name}`];
    this.#vectors = this.#isPlain ? new Uint8Array(bytes) : this.#memory.bytes.subarray(DATA_ADDRESS);
    this.#norms = new Float64Array(this.#vectors.buffer, this.#vectors.byteOffset);
  }

  /** Call this once, when the segment is left to the garbage collector. */
  release(): void {
    if (!this.#isPlain) memoriesLeft++;
  }

  /** Copies the first `count` vectors of `source`. */
  copyFrom(source: Segment, count: number): void {
    this.#vectors.set(source.#vectors.subarray(0, count * this.#stride));
  }

  write(index: number, { bytes, norm }: Probe): void {
    this.#vectors.set(bytes, index * this.#stride);
    this.#norms[this.#normAt(index)] = norm;
  }

  /** Valid until the next write. */
  view(index: number): Probe {
    const at = index * this.#stride;
    return { bytes: this.#vectors.subarray(at, at + this.#vectorBytes), norm: this.normOf(index) };
  }

  normOf(index: number): number {
    return this.#norms[this.#normAt(index)]!;
  }

  /** Never NaN: an undefined distance is infinite. The cosine with a zero vector counts as 0. */
  distance(probe: Probe, index: number): number {
    return this.#toDistance(this.#sum(probe, index), probe.norm * this.normOf(index));
  }

  /** Measures those slots of a batch, from position `from`, that are in this segment, whose first slot is `base`. */
  measure(probe: Probe, { slots, count, distances, norms }: Batch, from: number, base: number): void {
    const { addresses, sums } = this.#memory;
    let queued = 0;
    for (let at = from; at < count; at++) {
      const index = slots[at]! - base;
      if (index < 0 || index >= this.capacity) continue;
      addresses[queued] = DATA_ADDRESS + index * this.#stride;
      positions[queued++] = at;
    }
    this.#memory.load(probe, this.#paddedBytes);
    if (this.#isPlain) for (let i = 0; i < queued; i++) sums[i] = this.#sum(probe, slots[positions[i]!]! - base);
    else this.#batchKernel(QUEUE_ADDRESS, QUEUE_ADDRESS + 4 * queued, SUMS_ADDRESS, this.#paddedBytes);
    for (let i = 0; i < queued; i++) {
      const at = positions[i]!;
      norms[at] = this.normOf(slots[at]! - base);
      distances[at] = this.#toDistance(sums[i]!, probe.norm * norms[at]!);
    }
  }

  #normAt(index: number): number {
    return (index * this.#stride + this.#paddedBytes) >> 3;
  }

  #toDistance(sum: number, normProduct: number): number {
    const scaled = this.#isCosine && sum !== 0 ? Math.min(1, sum / normProduct) : sum;
    const distance = this.#round(this.#isL2 ? sum : 1 - this.#round(scaled));
    return Number.isNaN(distance) ? Number.POSITIVE_INFINITY : distance;
  }

  #sum(probe: Probe, index: number): number {
    const bytes = this.#paddedBytes;
    const at = index * this.#stride;
    this.#memory.load(probe, bytes);
    if (!this.#isPlain) return this.#kernel(0, DATA_ADDRESS + at, bytes);
    this.#memory.bytes.set(this.#vectors.subarray(at, at + bytes), DATA_ADDRESS);
    return this.#kernel(0, DATA_ADDRESS, bytes);
  }

  #round(value: number): number {
    return this.#isDouble ? value : Math.fround(value);
  }
}
