/** Reads and writes the numbers of WebAssembly's binary format, and walks through the instructions of a function. */

export class WasmReader {
  readonly bytes: Uint8Array;
  at: number;

  constructor(bytes: Uint8Array, at = 0) {
    this.bytes = bytes;
    this.at = at;
  }

  u8(): number {
    return this.bytes[this.at++]!;
  }

  /** An unsigned LEB128 number of at most 32 bits. */
  u32(): number {
    let value = 0;
    for (let shift = 0; ; shift += 7) {
      const byte = this.u8();
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
    }
  }

  skipLeb(): void {
    while (this.u8() >= 0x80);
  }

  skipVector(skipOne: () => void): void {
    for (let left = this.u32(); left > 0; left--) skipOne();
  }

  take(length: number): Uint8Array {
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }
}

export function u32(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...u32(Math.floor(value / 128))];
}

export function s32(value: number): number[] {
  const rest = value >> 7;
  const isLast = (rest === 0 && (value & 0x40) === 0) || (rest === -1 && (value & 0x40) !== 0);
  return isLast ? [value & 0x7f] : [(value & 0x7f) | 0x80, ...s32(rest)];
}

export const OP = {
  unreachable: 0x00,
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  br: 0x0c,
  return: 0x0f,
  call: 0x10,
  localGet: 0x20,
  localSet: 0x21,
  localTee: 0x22,
  globalGet: 0x23,
  globalSet: 0x24,
  i32Store8: 0x3a,
  i32Const: 0x41,
  i32LtS: 0x48,
  i32GtS: 0x4a,
  i32Add: 0x6a,
  i32Sub: 0x6b,
  i32ShrU: 0x76,
} as const;

/** Skips what follows an opcode (WebAssembly specification, "Instructions" of the binary format). */
export function skipImmediates(code: WasmReader, opcode: number): void {
  if (opcode >= OP.block && opcode <= OP.if) code.skipLeb();
  else if (opcode === OP.br || opcode === 0x0d || opcode === OP.call) code.skipLeb();
  else if (opcode === 0x0e) {
    code.skipVector(() => code.skipLeb());
    code.skipLeb();
  } else if (opcode === 0x11) {
    code.skipLeb();
    code.skipLeb();
  } else if (opcode >= 0x20 && opcode <= 0x26) code.skipLeb();
  else if (opcode >= 0x28 && opcode <= 0x3e) {
    code.skipLeb();
    code.skipLeb();
  } else if (opcode >= 0x3f && opcode <= 0x42) code.skipLeb();
  else if (opcode === 0x43) code.take(4);
  else if (opcode === 0x44) code.take(8);
  else if (opcode === 0xfc) {
    const operation = code.u32();
    // Copies and fills of whole ranges would escape the meter.
    if (operation > 7) throw new Error(`Cannot meter instruction 0xfc ${operation}`);
  } else if (!PLAIN.has(opcode)) throw new Error(`Cannot skip instruction 0x${opcode.toString(16)}`);
}

/** Instructions without immediates. */
const PLAIN: ReadonlySet<number> = new Set([
  ...[OP.unreachable, 0x01, 0x05, OP.end, OP.return, 0x1a, 0x1b],
  ...Array.from({ length: 0xc5 - 0x45 }, (_, i) => 0x45 + i),
]);
