import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';

/** Structured data for a reply: a map, a list, a set, text, bytes, an integer or null. */
export type ReplyData =
  | string
  | number
  | bigint
  | null
  | Uint8Array
  | SimpleString
  | Double
  | readonly ReplyData[]
  | ReadonlySet<ReplyData>
  | ReplyFields;

export interface ReplyFields {
  readonly [field: string]: ReplyData | undefined;
}

/** Text that is written as a simple string. Other text is a bulk string. */
export class SimpleString {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A number that is written as a double, also if it is whole. */
export class Double {
  readonly value: number;

  constructor(value: number) {
    this.value = value;
  }
}

/** Writes nested data. Undefined fields are left out, and fractions are written as text, as in Redis's replies. */
export function writeData(reply: ReplyWriter, data: ReplyData): void {
  if (data === null) reply.nullBulk();
  else if (typeof data === 'bigint' || Number.isSafeInteger(data)) reply.integer(data as number | bigint);
  else if (typeof data !== 'object') reply.bulkString(String(data));
  else if (data instanceof Uint8Array) reply.bulk(data);
  else if (data instanceof SimpleString) reply.simple(data.text);
  else if (data instanceof Double) reply.double(data.value);
  else if (Symbol.iterator in data) {
    if ('length' in data) reply.array(data.length);
    else reply.set(data.size);
    for (const each of data) writeData(reply, each);
  } else writeFields(reply, data);
}

/** Writes a map. @param more the number of additional fields that the caller writes. */
export function writeFields(reply: ReplyWriter, fields: ReplyFields, more = 0): void {
  const entries = Object.entries(fields).filter((entry): entry is [string, ReplyData] => entry[1] !== undefined);
  reply.map(entries.length + more);
  for (const [field, value] of entries) {
    reply.bulkString(field);
    writeData(reply, value);
  }
}
