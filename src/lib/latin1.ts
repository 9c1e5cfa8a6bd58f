/** Up to these lengths JavaScript is faster than a call into the runtime. */
const MAX_LOOP_BYTES = 32;
const MAX_LOOP_CHARACTERS = 4;

/** `Buffer.from(text, 'latin1')`, but faster for short texts. */
export function bytesOfLatin1(text: string): Buffer {
  const { length } = text;
  const bytes = Buffer.allocUnsafe(length);
  if (length > MAX_LOOP_BYTES) bytes.write(text, 'latin1');
  else for (let i = 0; i < length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}

/** `bytes.toString('latin1', from, to)`, but faster for short texts. */
export function latin1Of(bytes: Buffer, from: number, to: number): string {
  if (to - from > MAX_LOOP_CHARACTERS) return bytes.toString('latin1', from, to);
  let text = '';
  for (let i = from; i < to; i++) text += String.fromCharCode(bytes[i]!);
  return text;
}
