export type VectorType = 'FLOAT32' | 'FLOAT64' | 'FLOAT16' | 'BFLOAT16' | 'INT8' | 'UINT8';

export const MAX_DIMENSIONS = 32_768;
export const MAX_EF_CONSTRUCTION = 4_096;
export const MAX_M = 512;

/** The kernels process this many bytes at a time, so stored vectors are padded with zeros to a multiple. */
export const BLOCK_BYTES = 64;

/** The attributes of a `VECTOR` field. Only HNSW uses the last four. */
export interface VectorSpec {
  readonly algorithm: 'FLAT' | 'HNSW';
  readonly type: VectorType;
  /** From 1 to `MAX_DIMENSIONS`. */
  readonly dimensions: number;
  /** The distance is the squared Euclidean distance, 1 − the dot product, or 1 − the cosine. */
  readonly metric: 'L2' | 'IP' | 'COSINE';
  /** The maximum number of links per node and layer; twice as many in the bottom layer. */
  readonly m: number;
  /** The number of candidates that an insertion keeps. */
  readonly efConstruction: number;
  /** The number of candidates that a query keeps. */
  readonly efRuntime: number;
  /** How far a range query explores beyond its radius, as a fraction of the radius. */
  readonly epsilon: number;
}

interface Element {
  readonly bytes: number;
  write(view: DataView, at: number, value: number): void;
}

const ELEMENTS: Readonly<Record<VectorType, Element>> = {
  FLOAT32: { bytes: 4, write: (view, at, value) => view.setFloat32(at, value, true) },
  FLOAT64: { bytes: 8, write: (view, at, value) => view.setFloat64(at, value, true) },
  FLOAT16: { bytes: 2, write: (view, at, value) => view.setUint16(at, toFloatOf16Bits(value, 10), true) },
  BFLOAT16: { bytes: 2, write: (view, at, value) => view.setUint16(at, toFloatOf16Bits(value, 7), true) },
  INT8: { bytes: 1, write: (view, at, value) => view.setInt8(at, value) },
  UINT8: { bytes: 1, write: (view, at, value) => view.setUint8(at, value) },
};

/** The length of a vector's blob. */
export function vectorBytes({ type, dimensions }: VectorSpec): number {
  return ELEMENTS[type].bytes * dimensions;
}

/** The little-endian blob of `numbers`. Floats are rounded; integers are truncated and wrap around. */
export function encodeVector({ type }: VectorSpec, numbers: ArrayLike<number>): Uint8Array {
  const { bytes, write } = ELEMENTS[type];
  const view = new DataView(new ArrayBuffer(bytes * numbers.length));
  for (let i = 0; i < numbers.length; i++) write(view, i * bytes, numbers[i]!);
  return new Uint8Array(view.buffer);
}

/** The bits of the nearest 16-bit float, with ties to even. `setFloat16` covers only one of the two formats. */
function toFloatOf16Bits(value: number, fractionBits: number): number {
  if (Number.isNaN(value)) return 0x7fff;
  const sign = value < 0 || Object.is(value, -0) ? 0x8000 : 0;
  const bias = (1 << (14 - fractionBits)) - 1;
  const exponent = Math.max(Math.floor(Math.log2(Math.abs(value))), 1 - bias);
  if (exponent > bias) return sign | ((2 * bias + 1) << fractionBits);
  const exact = Math.abs(value) * 2 ** (fractionBits - exponent);
  const significand = exact % 2 === 0.5 ? Math.floor(exact) : Math.round(exact);
  // The significand's leading one carries into the exponent.
  return sign | (((exponent + bias - 1) << fractionBits) + significand);
}
