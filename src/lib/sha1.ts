import { digestBlocks, readWords } from './sha-blocks.ts';

const schedule = new Int32Array(80);

/** SHA-1 (FIPS 180-4, §6.1.2) in lower-case hexadecimal, for cores, which import no module of the runtime. */
export function sha1Hex(bytes: Uint8Array): string {
  return digestBlocks(bytes, Int32Array.of(0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0), addBlock);
}

/** The rounds of one block. `| 0` keeps every sum a 32-bit integer, which is faster. */
function addBlock(state: Int32Array, bytes: Uint8Array, at: number): void {
  fillSchedule(bytes, at);
  let a = state[0]!;
  let b = state[1]!;
  let c = state[2]!;
  let d = state[3]!;
  let e = state[4]!;
  for (let i = 0; i < 80; i++) {
    let mixed: number;
    if (i < 20) mixed = (((b & c) | (~b & d)) + 0x5a827999) | 0;
    else if (i < 40) mixed = ((b ^ c ^ d) + 0x6ed9eba1) | 0;
    else if (i < 60) mixed = (((b & c) | (b & d) | (c & d)) - 0x70e44324) | 0;
    else mixed = ((b ^ c ^ d) - 0x359d3e2a) | 0;
    mixed = (((schedule[i]! + e) | 0) + ((((a << 5) | (a >>> 27)) + mixed) | 0)) | 0;
    e = d;
    d = c;
    c = (b << 30) | (b >>> 2);
    b = a;
    a = mixed;
  }
  state[0]! += a;
  state[1]! += b;
  state[2]! += c;
  state[3]! += d;
  state[4]! += e;
}

function fillSchedule(bytes: Uint8Array, at: number): void {
  readWords(schedule, bytes, at);
  for (let i = 16; i < 80; i++)
    schedule[i] = rotate(schedule[i - 3]! ^ schedule[i - 8]! ^ schedule[i - 14]! ^ schedule[i - 16]!, 1);
}

function rotate(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}
