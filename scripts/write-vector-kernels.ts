/**
 * The SIMD kernels of vector search, as WebAssembly text. `npm run kernels:write` assembles them.
 *
 * Each element type has two, such as `dot_FLOAT32` and `l2_FLOAT32`. They take the addresses of two vectors and their
 * length in bytes, a multiple of `BLOCK_BYTES`. They use no relaxed SIMD, so all CPUs compute the same results.
 */
import { writeFileSync } from 'node:fs';
import wabt from 'wabt';
import { BLOCK_BYTES, type VectorType } from '../src/search/vector/vector-spec.ts';

/** The instructions for one kind of lane. */
interface Arithmetic {
  readonly subtract: string;
  readonly multiply: string;
  readonly add: string;
  /** Expressions for the lanes of `$x`, as f64. */
  readonly lanes: readonly string[];
}

const times = (count: number, make: (i: number) => string): string[] =>
  Array.from({ length: count }, (_, i) => make(i));
const fold = (operator: string, terms: readonly string[]): string => terms.reduce((a, b) => `(${operator} ${a} ${b})`);
const splat = (word: string): string => `(v128.const i32x4 ${word} ${word} ${word} ${word})`;

const F32: Arithmetic = {
  subtract: 'f32x4.sub',
  multiply: 'f32x4.mul',
  add: 'f32x4.add',
  lanes: times(4, i => `(f64.promote_f32 (f32x4.extract_lane ${i} (local.get $x)))`),
};

const F64: Arithmetic = {
  subtract: 'f64x2.sub',
  multiply: 'f64x2.mul',
  add: 'f64x2.add',
  lanes: times(2, i => `(f64x2.extract_lane ${i} (local.get $x))`),
};

/** Exact: 32,768 products of 255 × 255 stay below 2^31. */
const I16: Arithmetic = {
  subtract: 'i16x8.sub',
  multiply: 'i32x4.dot_i16x8_s',
  add: 'i32x4.add',
  lanes: times(4, i => `(f64.convert_i32_s (i32x4.extract_lane ${i} (local.get $x)))`),
};

/**
 * Moves sign, exponent and fraction to their positions in a float32, and multiplies by 2^112 to correct the exponent's
 * bias. Infinity and NaN then get an exponent of all ones.
 */
const loadFloat16 = (address: string): string => `
  (v128.or
    (f32x4.mul
      (local.tee $x (v128.and (i32x4.shl (v128.load16x4_s ${address}) (i32.const 13)) ${splat('0x8fffe000')}))
      ${splat('0x77800000')})
    (v128.and
      (i32x4.eq (v128.and (local.get $x) ${splat('0x0f800000')}) ${splat('0x0f800000')})
      ${splat('0x7f800000')}))`;

interface Element extends Arithmetic {
  readonly bytesPerLoad: number;
  load(address: string): string;
}

const ELEMENTS: Readonly<Record<VectorType, Element>> = {
  FLOAT32: { ...F32, bytesPerLoad: 16, load: address => `(v128.load ${address})` },
  FLOAT64: { ...F64, bytesPerLoad: 16, load: address => `(v128.load ${address})` },
  FLOAT16: { ...F32, bytesPerLoad: 8, load: loadFloat16 },
  BFLOAT16: { ...F32, bytesPerLoad: 8, load: address => `(i32x4.shl (v128.load16x4_u ${address}) (i32.const 16))` },
  INT8: { ...I16, bytesPerLoad: 8, load: address => `(v128.load8x8_s ${address})` },
  UINT8: { ...I16, bytesPerLoad: 8, load: address => `(v128.load8x8_u ${address})` },
};

/** Independent sums, so that an addition need not wait for the previous one. */
const SUMS = 4;

function kernel(name: string, element: Element, term: (a: string, b: string) => string): string {
  const { add, bytesPerLoad, lanes, load } = element;
  const additions = times(BLOCK_BYTES / bytesPerLoad, i => {
    const from = (vector: string): string => load(`offset=${i * bytesPerLoad} (local.get ${vector})`);
    return `(local.set $sum${i % SUMS} (${add} (local.get $sum${i % SUMS}) ${term(from('$a'), from('$b'))}))`;
  });
  const sums = times(SUMS, i => `(local.get $sum${i})`);
  return `
    (func $${name} (export "${name}") (param $a i32) (param $b i32) (param $bytes i32) (result f64)
      (local $x v128) ${times(SUMS, i => `(local $sum${i} v128)`).join(' ')}
      (loop $block
        ${additions.join('\n')}
        (local.set $a (i32.add (local.get $a) (i32.const ${BLOCK_BYTES})))
        (local.set $b (i32.add (local.get $b) (i32.const ${BLOCK_BYTES})))
        (br_if $block (local.tee $bytes (i32.sub (local.get $bytes) (i32.const ${BLOCK_BYTES})))))
      (local.set $x ${fold(add, sums)})
      ${fold('f64.add', lanes)})`;
}

/** Adds to a local variable, and tests whether it is still below another. */
const advance = (variable: string, step: number, end: string): string =>
  `(i32.lt_u (local.tee ${variable} (i32.add (local.get ${variable}) (i32.const ${step}))) (local.get ${end}))`;

/**
 * Applies a kernel to the vector at address 0 and each vector whose address is in a nonempty queue.
 *
 * It first reads a word of each cache line. WebAssembly has no prefetch instruction, but the cache misses of so tight a
 * loop overlap. Returning the words keeps the compiler from dropping the reads.
 */
const batchKernel = (name: string): string => `
  (func (export "batch_${name}") (param $queue i32) (param $end i32) (param $sums i32) (param $bytes i32) (result i32)
    (local $offset i32) (local $at i32) (local $words i32) (local $withNorm i32)
    (local.set $withNorm (i32.add (local.get $bytes) (i32.const 8)))
    (loop $line
      (local.set $at (local.get $queue))
      (loop $vector
        (local.set $words
          (i32.xor (local.get $words) (i32.load (i32.add (i32.load (local.get $at)) (local.get $offset)))))
        (br_if $vector ${advance('$at', 4, '$end')}))
      (br_if $line ${advance('$offset', BLOCK_BYTES, '$withNorm')}))
    (loop $vector
      (f64.store (local.get $sums) (call $${name} (i32.const 0) (i32.load (local.get $queue)) (local.get $bytes)))
      (local.set $sums (i32.add (local.get $sums) (i32.const 8)))
      (br_if $vector ${advance('$queue', 4, '$end')}))
    (local.get $words))`;

/** Four elements from `$at`, scaled and rounded. */
const codes = (offset: number): string => `
  (i32x4.trunc_sat_f32x4_s (f32x4.nearest (f32x4.mul
    (f32x4.div (v128.load offset=${offset} (local.get $at)) (local.get $max))
    (f32x4.splat (f32.const 127)))))`;

const MAX_LANES = times(4, i => `(f32x4.extract_lane ${i} (local.get $max))`);

/** Writes the FLOAT32 vector at address 0 to another address as INT8, scaled so that its largest element is ±127. */
const QUANTIZE = `
  (func (export "quantize") (param $to i32) (param $bytes i32)
    (local $at i32) (local $max v128)
    (loop $lanes
      (local.set $max (f32x4.pmax (local.get $max) (f32x4.abs (v128.load (local.get $at)))))
      (br_if $lanes ${advance('$at', 16, '$bytes')}))
    (local.set $max (f32x4.splat ${fold('f32.max', MAX_LANES)}))
    (local.set $at (i32.const 0))
    (loop $block
      (v128.store (local.get $to)
        (i8x16.narrow_i16x8_s
          (i16x8.narrow_i32x4_s ${codes(0)} ${codes(16)})
          (i16x8.narrow_i32x4_s ${codes(32)} ${codes(48)})))
      (local.set $to (i32.add (local.get $to) (i32.const 16)))
      (br_if $block ${advance('$at', 64, '$bytes')})))`;

/** @returns the module in Base64. */
export async function assembleKernels(): Promise<string> {
  const kernels = Object.entries(ELEMENTS).flatMap(([type, element]) => {
    const { multiply, subtract } = element;
    return [
      kernel(`dot_${type}`, element, (a, b) => `(${multiply} ${a} ${b})`),
      kernel(`l2_${type}`, element, (a, b) => `(${multiply} (local.tee $x (${subtract} ${a} ${b})) (local.get $x))`),
      batchKernel(`dot_${type}`),
      batchKernel(`l2_${type}`),
    ];
  });
  const text = `(module (import "env" "memory" (memory 1)) ${kernels.join('\n')} ${QUANTIZE})`;
  return Buffer.from((await wabt()).parseWat('kernels.wat', text).toBinary({}).buffer).toString('base64');
}

if (import.meta.main) {
  writeFileSync(
    new URL('../src/search/vector/kernel-module.ts', import.meta.url),
    '/** Generated from scripts/write-vector-kernels.ts by `npm run kernels:write`. */\n' +
      `export const KERNEL_MODULE_BASE64: string =\n  '${await assembleKernels()}';\n`,
  );
}
