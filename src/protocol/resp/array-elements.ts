import { CR, DOLLAR, STAR } from './ascii.ts';

const [VERBATIM, SET, PUSH, MAP] = Buffer.from('=~>%');

/** Yields the elements of an encoded array, which must be well formed, as views. */
export function* arrayElements(array: Buffer): Generator<Buffer, void> {
  const headerEnd = array.indexOf(CR);
  let start = headerEnd + 2;
  for (let left = Number(array.toString('latin1', 1, headerEnd)); left > 0; left--) {
    const end = left === 1 ? array.length : endOfReply(array, start);
    yield array.subarray(start, end);
    start = end;
  }
}

function endOfReply(bytes: Buffer, start: number): number {
  let at = start;
  for (let left = 1; left > 0; left--) {
    const type = bytes[at];
    const lineEnd = bytes.indexOf(CR, at);
    const isString = type === DOLLAR || type === VERBATIM;
    const isAggregate = type === STAR || type === SET || type === PUSH || type === MAP;
    // RESP2 encodes nil as the length -1.
    const length = isString || isAggregate ? Number(bytes.toString('latin1', at + 1, lineEnd)) : -1;
    at = lineEnd + 2;
    if (length < 0) continue;
    if (isString) at += length + 2;
    else left += type === MAP ? 2 * length : length;
  }
  return at;
}
