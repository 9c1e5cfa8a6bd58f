import { KERNEL_MODULE_BASE64 } from './kernel-module.ts';
import { BLOCK_BYTES, MAX_DIMENSIONS, type VectorSpec, type VectorType, vectorBytes } from './vector-spec.ts';

/** The parts of the WebAssembly API that this file uses. TypeScript declares it only with the DOM types. */
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Memory: new (pages: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer };
  readonly Instance: new (module: object, imports: object) => { readonly exports: Kernels };
};

type Kernel = (addressA: number, addressB: number, bytes: number) => number;
type Kernels = Readonly<Record<`${'dot' | 'l2'}_${VectorType}`, Kernel>>;

/** A vector to measure distances from. Its bytes must not change while it is in use. */
export interface Probe {
  readonly bytes: Uint8Array;
  /** The Euclidean length. */
  readonly norm: number;
}

/** V8 reserves 8 GiB or more of address space per WebAssembly memory, so segments up to this size do without one. */
export const MAX_SMALL_BYTES = 2 * 2 ** 20;

const WASM_PAGE_BYTES = 65_536;
const MAX_VECTOR_BYTES = 8 * MAX_DIMENSIONS;
const CACHE_LINE_BYTES = 64;

export function paddedBytes(spec: VectorSpec): number {
  return Math.ceil(vectorBytes(spec) / BLOCK_BYTES) * BLOCK_BYTES;
}

let kernelModule: object | undefined;
let scratch: KernelMemory | undefined;

/** A WebAssembly memory of fixed size, which starts with a copy of the latest probe. The OS commits it on first use. */
class KernelMemory {
  readonly kernels: Kernels;
  readonly bytes: Uint8Array;
  #probe: Probe | undefined;

  /** @param dataBytes the space after the probe, from address `MAX_VECTOR_BYTES`. */
  constructor(dataBytes: number) {
    const pages = Math.ceil((MAX_VECTOR_BYTES + dataBytes) / WASM_PAGE_BYTES);
    const memory = new WebAssembly.Memory({ initial: pages, maximum: pages });
    kernelModule ??= new WebAssembly.Module(Buffer.from(KERNEL_MODULE_BASE64, 'base64'));
    this.kernels = new WebAssembly.Instance(kernelModule, { env: { memory } }).exports;
    this.bytes = new Uint8Array(memory.buffer);
  }

  load(probe: Probe, paddedLength: number): void {
    if (probe === this.#probe) return;
    this.#probe = probe;
    this.bytes.set(probe.bytes);
    if (probe.bytes.length < paddedLength) this.bytes.fill(0, probe.bytes.length, paddedLength);
  }
}

/** The memory that all small segments share. It holds one vector besides the probe. */
function scratchMemory(): KernelMemory {
  scratch ??= new KernelMemory(MAX_VECTOR_BYTES);
  return scratch;
}

/** @returns a probe that refers to `bytes`. */
export function toProbe(spec: VectorSpec, bytes: Uint8Array): Probe {
  const memory = scratchMemory();
  const probe = { bytes, norm: Number.NaN };
  memory.load(probe, paddedBytes(spec));
  probe.norm = Math.sqrt(memory.kernels[`dot_${spec.type}`](0, 0, paddedBytes(spec)));
  return probe;
}

/**
 * An array of vectors with a fixed capacity. A large segment is a WebAssembly memory, which the kernels read in place.
 * A small one is a plain buffer, and copies each vector to a shared memory to measure it.
 */
export class Segment {
  readonly capacity: number;
  readonly #metric: VectorSpec['metric'];
  readonly #isDouble: boolean;
  readonly #isSmall: boolean;
  readonly #vectorBytes: number;
  readonly #stride: number;
  readonly #memory: KernelMemory;
  readonly #kernel: Kernel;
  readonly #vectors: Uint8Array;
  readonly #norms: Float64Array;

  /** @throws RangeError if the memory cannot be allocated. */
  constructor(spec: VectorSpec, capacity: number) {
    this.capacity = capacity;
    this.#metric = spec.metric;
    this.#isDouble = spec.type === 'FLOAT64';
    this.#vectorBytes = vectorBytes(spec);
    this.#stride = paddedBytes(spec);
    const bytes = capacity * this.#stride;
    this.#isSmall = bytes <= MAX_SMALL_BYTES;
    this.#memory = this.#isSmall ? scratchMemory() : new KernelMemory(bytes);
    this.#kernel = this.#memory.kernels[`${spec.metric === 'L2' ? 'l2' : 'dot'}_${spec.type}`];
    this.#vectors = this.#isSmall ? new Uint8Array(bytes) : this.#memory.bytes.subarray(MAX_VECTOR_BYTES);
    this.#norms = new Float64Array(capacity);
  }

  /** Copies the first `count` vectors of `source`. */
  copyFrom(source: Segment, count: number): void {
    this.#vectors.set(source.#vectors.subarray(0, count * this.#stride));
    this.#norms.set(source.#norms.subarray(0, count));
  }

  write(index: number, { bytes, norm }: Probe): void {
    this.#vectors.set(bytes, index * this.#stride);
    this.#norms[index] = norm;
  }

  /** Valid until the next write. */
  view(index: number): Probe {
    const at = index * this.#stride;
    return { bytes: this.#vectors.subarray(at, at + this.#vectorBytes), norm: this.#norms[index]! };
  }

  /** Reads the start of a vector into the CPU's cache. @returns a number that depends on the bytes read. */
  touch(index: number): number {
    const at = index * this.#stride;
    return this.#vectors[at]! ^ this.#vectors[at + this.#stride - CACHE_LINE_BYTES]!;
  }

  /** Never NaN: an undefined distance is infinite. The cosine with a zero vector counts as 0. */
  distance(probe: Probe, index: number): number {
    let sum = this.#sum(probe, index);
    if (this.#metric === 'COSINE' && sum !== 0) sum = Math.min(1, sum / (probe.norm * this.#norms[index]!));
    const distance = this.#round(this.#metric === 'L2' ? sum : 1 - this.#round(sum));
    return Number.isNaN(distance) ? Number.POSITIVE_INFINITY : distance;
  }

  #sum(probe: Probe, index: number): number {
    const stride = this.#stride;
    const at = index * stride;
    this.#memory.load(probe, stride);
    if (!this.#isSmall) return this.#kernel(0, MAX_VECTOR_BYTES + at, stride);
    this.#memory.bytes.set(this.#vectors.subarray(at, at + stride), MAX_VECTOR_BYTES);
    return this.#kernel(0, MAX_VECTOR_BYTES, stride);
  }

  #round(value: number): number {
    return this.#isDouble ? value : Math.fround(value);
  }
}
