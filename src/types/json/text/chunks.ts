import type { Steps } from '../../../lib/steps.ts';
import type { Meter } from '../../dataset/meter.ts';
import { COLON, COMMA, closingQuote, hashOfName, isClosing, isOpening, QUOTE } from './tokens.ts';

/*
 * A document is stored as its canonical text, split before commas into chunks. No token spans two chunks. Each chunk but
 * the first begins with a summary, which lets a search skip it:
 *
 *     depth at its start u8 · lowest depth u8 · commas at that depth u16 · offset of the text u16 · name filter · text
 *
 *     text           {"a":[1,2    ,3,[4,5],6    ,7],"b":8    ,"c":9}
 *     lowest depth                2             1            0
 *     commas                      3             1            0
 *
 * The depth is the number of open brackets. The name filter is a Bloom filter of the member names that follow the counted
 * commas. Edits keep brackets balanced, so they never affect the summaries of other chunks.
 */

/** Only a chunk without a comma to split at has more text. It then holds at most one scalar. */
export const CHUNK_BYTES = 8192;

const FILTER_AT = 6;
/** With these, a search reads about 1 in 250 chunks in vain. */
const FILTER_BITS_PER_NAME = 12;
const FILTER_PROBES = 6;

export function textStartOf(chunk: Buffer, position: number): number {
  return position === 0 ? 0 : chunk[4]! | (chunk[5]! << 8);
}

export function startDepthOf(chunk: Buffer, position: number): number {
  return position === 0 ? 0 : chunk[0]!;
}

export function lowestDepthOf(chunk: Buffer): number {
  return chunk[1]!;
}

export function commasOf(chunk: Buffer): number {
  return chunk[2]! | (chunk[3]! << 8);
}

export function mayHaveName(chunk: Buffer, hash: number): boolean {
  const filterBytes = textStartOf(chunk, 1) - FILTER_AT;
  if (filterBytes === 0) return false;
  for (let probe = 0; probe < FILTER_PROBES; probe++) {
    const bit = filterBit(hash, probe, filterBytes);
    if ((chunk[FILTER_AT + (bit >>> 3)]! & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}

function filterBit(hash: number, probe: number, filterBytes: number): number {
  return ((hash & 0xffff) + probe * (hash >>> 16)) % (8 * filterBytes);
}

/** The text of each chunk of a document. */
export function* textsOf(chunks: Iterable<Buffer>): Generator<Buffer, void> {
  let position = 0;
  for (const chunk of chunks) yield chunk.subarray(textStartOf(chunk, position++));
}

/**
 * Splits canonical text into chunks of similar size.
 *
 * @param startDepth 0 if the text begins the document. Otherwise the text begins with a comma.
 */
export function* splitIntoChunks(text: Buffer, startDepth: number, meter: Meter): Steps<Buffer[]> {
  if (startDepth === 0 && text.length <= CHUNK_BYTES) return [text];
  meter.memory.hold(text.length);
  const chunks: Buffer[] = [];
  for (let start = 0, depth = startDepth; start < text.length;) {
    const part = text.subarray(start, nextBoundary(text, start));
    const summary = summarize(part, depth);
    chunks.push(depth === 0 ? part : withSummary(part, depth, summary));
    depth = summary.endDepth;
    start += part.length;
    if (meter.spendLinear(2 * part.length)) yield;
  }
  return chunks;
}

function nextBoundary(text: Buffer, start: number): number {
  const left = text.length - start;
  if (left <= CHUNK_BYTES) return text.length;
  const target = start + Math.min(CHUNK_BYTES, left >>> 1);
  let boundary = start;
  for (let at = start; at < text.length && (at <= target || boundary === start); at++) {
    if (text[at] === COMMA) boundary = at;
    else if (text[at] === QUOTE) at = closingQuote(text, at, boundary === start ? text.length : target);
  }
  return boundary === start ? text.length : boundary;
}

interface Summary {
  readonly endDepth: number;
  readonly lowestDepth: number;
  readonly commas: number;
  readonly nameHashes: readonly number[];
}

function summarize(text: Buffer, startDepth: number): Summary {
  let depth = startDepth;
  let lowestDepth = depth;
  let commas = 0;
  let nameHashes: number[] = [];
  for (let at = 0; at < text.length; at++) {
    const byte = text[at]!;
    if (byte === QUOTE) {
      const start = at;
      at = closingQuote(text, start);
      if (depth === lowestDepth && text[at + 1] === COLON) nameHashes.push(hashOfName(text, start));
    } else if (byte === COMMA && depth === lowestDepth) commas++;
    else if (isOpening(byte)) depth++;
    else if (isClosing(byte) && --depth < lowestDepth) {
      lowestDepth = depth;
      commas = 0;
      nameHashes = [];
    }
  }
  return { endDepth: depth, lowestDepth, commas, nameHashes };
}

function withSummary(text: Buffer, startDepth: number, { lowestDepth, commas, nameHashes }: Summary): Buffer {
  const filterBytes = Math.ceil((FILTER_BITS_PER_NAME * nameHashes.length) / 8);
  const chunk = Buffer.alloc(FILTER_AT + filterBytes + text.length);
  chunk[0] = startDepth;
  chunk[1] = lowestDepth;
  chunk.writeUInt16LE(commas, 2);
  chunk.writeUInt16LE(FILTER_AT + filterBytes, 4);
  for (const hash of nameHashes)
    for (let probe = 0; probe < FILTER_PROBES; probe++) {
      const bit = filterBit(hash, probe, filterBytes);
      chunk[FILTER_AT + (bit >>> 3)]! |= 1 << (bit & 7);
    }
  chunk.set(text, FILTER_AT + filterBytes);
  return chunk;
}
