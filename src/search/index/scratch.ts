/** Keys and values for B+ trees, which copy them. Each result is valid until the next call of the same function. */

const BYTES = Buffer.alloc(64);
const VIEWS = Array.from({ length: BYTES.length + 1 }, (_, length) => BYTES.subarray(0, length));
const ID = Buffer.alloc(4);

export function scratchBytes(latin1: string): Buffer {
  if (latin1.length > BYTES.length) return Buffer.from(latin1, 'latin1');
  for (let i = 0; i < latin1.length; i++) BYTES[i] = latin1.charCodeAt(i);
  return VIEWS[latin1.length]!;
}

export function scratchId(id: number): Buffer {
  ID.writeUInt32BE(id);
  return ID;
}
