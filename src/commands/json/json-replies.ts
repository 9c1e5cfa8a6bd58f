import { REPLY_COPIES } from '../../lib/copy-factors.ts';
import type { Steps } from '../../lib/steps.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { type Meter, VALUE_UNITS } from '../../types/dataset/meter.ts';
import { MAX_DOCUMENT_BYTES } from '../../types/json/limits.ts';
import type { JsonNode, Scalar } from '../../types/json/text/json-node.ts';
import { isInt64 } from '../../types/json/text/numbers.ts';
import { COLON, COMMA, closingQuote, isClosing, isOpening, QUOTE } from '../../types/json/text/tokens.ts';
import { keywordIn } from '../syntax/arguments.ts';

/** Text is built in one buffer, which is copied as it grows. */
const MAX_TEXT_REPLY_BYTES = 2 * MAX_DOCUMENT_BYTES;

/** Refuses a text while it grows. Otherwise it could fill all working memory before its reply is refused. */
export function checkReplySize({ logVersion, memory }: DatasetKeys, bytes: number): void {
  if (bytes > MAX_TEXT_REPLY_BYTES)
    throw new CommandError(`ERR a JSON reply has at most ${MAX_TEXT_REPLY_BYTES} bytes`);
  if (logVersion >= SINCE.earlyJsonRefusal) memory.require(REPLY_COPIES * bytes);
}

/** How to reply in RESP3: with text, with RESP3's types, or with those for scalars only. */
export type ReplyFormat = 'text' | 'expand' | 'expand1';

/** Parses the argument of `FORMAT`. @param textName what the command calls its default. */
export function replyFormatIn(argument: Buffer, textName: 'string' | 'strings', reply: ReplyWriter): ReplyFormat {
  const format = keywordIn(argument, [textName, 'expand', 'expand1']);
  if (format === undefined) throw new CommandError('ERR wrong reply format');
  if (format !== 'expand' && format !== 'expand1') return 'text';
  if (reply.protocol === 2) throw new CommandError('ERR FORMAT argument is not supported on RESP2');
  return format;
}

export function writeScalar(reply: ReplyWriter, value: Scalar): void {
  if (value === null) reply.nullBulk();
  else if (typeof value === 'boolean') reply.boolean(value);
  else if (typeof value === 'string') reply.bulkString(value);
  else if (isInt64(value)) reply.integer(value);
  else reply.double(Number(value));
}

/** @param format `resp` for the nested arrays of `JSON.RESP`. */
export function* writeValue(reply: ReplyWriter, node: JsonNode, format: ReplyFormat | 'resp'): Steps<void> {
  const { kind, isContainer } = node;
  if (node.text.meter.spend(VALUE_UNITS)) yield;
  if (format === 'text' || (format === 'expand1' && isContainer)) {
    node.text.meter.spend(node.end - node.start);
    return reply.bulkRange(node.view(), 0, node.end - node.start);
  }
  if (format === 'resp' && kind === 'boolean') return reply.simple(String(node.value()));
  if (!isContainer) return writeScalar(reply, node.value() as Scalar);
  if (format === 'resp') {
    reply.array(1 + (kind === 'object' ? 2 : 1) * node.size());
    reply.simple(kind === 'object' ? '{' : '[');
  } else if (kind === 'object') reply.map(node.size());
  else reply.array(node.size());
  for (let child = node.first(); child !== undefined; child = child.next()) {
    if (kind === 'object') reply.bulkString(child.name());
    yield* writeValue(reply, child, format);
  }
}

/** The white space options of `JSON.GET`. */
export type Layout = Record<'indent' | 'newline' | 'space', Uint8Array>;

/** Adds white space to canonical text. */
export function* prettyPrint(
  keys: DatasetKeys,
  text: Buffer,
  { indent, newline, space }: Layout,
  meter: Meter,
): Steps<Buffer> {
  const out = meter.writer(text.length);
  let depth = 0;
  const breakLine = (): void => {
    checkReplySize(keys, out.length + newline.length + depth * indent.length);
    out.raw(newline);
    if (indent.length > 0) for (let i = 0; i < depth; i++) out.raw(indent);
  };
  for (let at = 0; at < text.length;) {
    const byte = text[at]!;
    const before = out.length;
    const isEmpty = isOpening(byte) && isClosing(text[at + 1]!);
    const end = byte === QUOTE ? closingQuote(text, at) + 1 : at + (isEmpty ? 2 : 1);
    if (isClosing(byte)) {
      depth--;
      breakLine();
    }
    out.raw(text, at, end);
    at = end;
    if (byte === COMMA) breakLine();
    else if (byte === COLON) {
      checkReplySize(keys, out.length + space.length);
      out.raw(space);
    } else if (isOpening(byte) && !isEmpty) {
      depth++;
      breakLine();
    }
    if (meter.spend(4 * (out.length - before))) yield;
  }
  return out.view();
}
