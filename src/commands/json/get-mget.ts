import type { ByteWriter } from '../../lib/byte-writer.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { Sequence } from '../../types/dataset/compact-list.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { Meter, VALUE_UNITS } from '../../types/dataset/meter.ts';
import { Document, JSON_TYPE_NAME, openJsonChunks } from '../../types/json/document.ts';
import { childOf, select } from '../../types/json/path/select.ts';
import { isSingular, type Path } from '../../types/json/path/syntax.ts';
import { ChunkedText } from '../../types/json/text/chunked-text.ts';
import { CHUNK_BYTES } from '../../types/json/text/chunks.ts';
import { JsonNode } from '../../types/json/text/json-node.ts';
import { CLOSE_ARRAY, CLOSE_OBJECT, COMMA, OPEN_ARRAY, OPEN_OBJECT } from '../../types/json/text/tokens.ts';
import { ALL_BUT_LAST, type DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { chargeSlice, metered } from '../core/metered.ts';
import { keywordIn } from '../syntax/arguments.ts';
import { wrongArity } from '../syntax/errors.ts';
import { JSON_READ, NO_PATH, pathIn } from './json-command.ts';
import {
  checkReplySize,
  type Layout,
  prettyPrint,
  type ReplyFormat,
  replyFormatIn,
  writeValue,
} from './json-replies.ts';

/** For all paths and options of one `JSON.GET`, which are parsed before any is used. */
const MAX_ARGUMENT_BYTES = 1 << 20;
const PARSED_BYTES_PER_BYTE = 200;
const OPTIONS = ['indent', 'newline', 'space', 'format', 'noescape'] as const;
const FIRST_CAPACITY = 128;
const SCRATCH = Buffer.alloc(CHUNK_BYTES + 2);

const getInSlices = metered(get);

const GET: DatasetCommand = {
  ...JSON_READ,
  name: 'json.get',
  usage: 'key [INDENT indent] [NEWLINE newline] [SPACE space] [FORMAT format] [path...]',
  summary: 'Return the values at one or more paths as JSON',
  run(context) {
    if (!replyFromOnlyChunk(context)) getInSlices(context);
  },
};

/** The common case: one value of a small document, whose stored text is the reply. @returns whether it applied. */
function replyFromOnlyChunk({ args, keys, reply }: DatasetContext): boolean {
  if (args.length > 3 || (args.length === 3 && keywordIn(args[2]!, OPTIONS) !== undefined)) return false;
  const meter = new Meter();
  const { isLegacy, segments } = pathIn(args[2], meter);
  if (!segments.every(isSingular)) return false;
  const chunks = openJsonChunks(keys, args[1]!);
  let text = chunks.size === 1 ? chunks.at(0) : undefined;
  if (text === undefined || text.length > CHUNK_BYTES) return false;
  if (segments.length > 0) {
    let node: JsonNode | undefined = new JsonNode(new ChunkedText([text], meter));
    for (const { selectors } of segments) node = node && childOf(node, selectors[0]!);
    text = node?.view();
    chargeSlice(keys, meter);
    if (text === undefined) return false;
  }
  if (isLegacy) reply.bulkRange(text, 0, text.length);
  else {
    SCRATCH[0] = OPEN_ARRAY;
    SCRATCH.set(text, 1);
    SCRATCH[text.length + 1] = CLOSE_ARRAY;
    reply.bulkRange(SCRATCH, 0, text.length + 2);
  }
  return true;
}

interface GetOptions {
  readonly paths: { readonly argument: Buffer; readonly path: Path }[];
  format: ReplyFormat;
  layout: Layout | undefined;
}

function* parseOptions({ args, reply }: DatasetContext, meter: Meter): Steps<GetOptions> {
  const options: GetOptions = { paths: [], format: 'text', layout: undefined };
  for (let i = 2, bytes = 0; i < args.length; i++) {
    const argument = args[i]!;
    bytes += argument.length + 1;
    if (bytes > MAX_ARGUMENT_BYTES) throw new CommandError(`ERR the paths have more than ${MAX_ARGUMENT_BYTES} bytes`);
    if (meter.spendLinear(VALUE_UNITS)) yield;
    const option = keywordIn(argument, OPTIONS);
    if (option === 'noescape') continue;
    meter.memory.hold(PARSED_BYTES_PER_BYTE * (argument.length + 1), 'heap');
    if (option === undefined) options.paths.push({ argument, path: pathIn(argument, meter) });
    else if (++i === args.length) throw new CommandError(wrongArity('json.get'));
    else if (option === 'format') options.format = replyFormatIn(args[i]!, 'string', reply);
    else {
      options.layout ??= { indent: NO_BYTES, newline: NO_BYTES, space: NO_BYTES };
      options.layout[option] = args[i]!;
    }
  }
  if (options.paths.length === 0) options.paths.push({ argument: NO_BYTES, path: pathIn(undefined, meter) });
  return options;
}

function* get(context: DatasetContext, meter: Meter): Steps<void> {
  const { args, keys, reply } = context;
  const { paths, format, layout } = yield* parseOptions(context, meter);
  const { exists, root } = new Document(keys, args[1]!, meter);
  if (!exists) return reply.nullBulk();
  if (format === 'text') {
    const text = yield* textAt(keys, root, paths);
    return reply.bulk(layout === undefined ? text : yield* prettyPrint(keys, text, layout, meter));
  }
  reply.array(paths.length);
  for (const { path } of paths) {
    const nodes = yield* select(root, path.segments);
    reply.array(nodes.length);
    for (const node of nodes) yield* writeValue(reply, node, format);
  }
}

/** Several paths give an object, with each path as the name of its result. */
function* textAt(keys: DatasetKeys, root: JsonNode, paths: GetOptions['paths']): Steps<Buffer> {
  const isLegacy = paths.every(({ path }) => path.isLegacy);
  const out = root.text.meter.writer(FIRST_CAPACITY);
  if (paths.length === 1) yield* writeText(keys, out, yield* select(root, paths[0]!.path.segments), isLegacy);
  else {
    for (const [name, path] of new Map(paths.map(({ argument, path }) => [argument.toString(), path]))) {
      out.u8(out.length === 0 ? OPEN_OBJECT : COMMA);
      out.raw(Buffer.from(`${JSON.stringify(name)}:`));
      yield* writeText(keys, out, yield* select(root, path.segments), isLegacy);
    }
    out.u8(CLOSE_OBJECT);
  }
  return out.view();
}

/** Writes an array of the values, or the first one for a legacy path. */
function* writeText(keys: DatasetKeys, out: ByteWriter, nodes: Sequence<JsonNode>, isLegacy: boolean): Steps<void> {
  if (!isLegacy) out.u8(OPEN_ARRAY);
  else if (nodes.length === 0) throw new CommandError(NO_PATH);
  for (let i = 0; i < (isLegacy ? 1 : nodes.length); i++) {
    const { text, start, end } = nodes.at(i)!;
    checkReplySize(keys, out.length + end - start);
    if (i > 0) out.u8(COMMA);
    text.copyTo(out, start, end);
    if (text.meter.spend(VALUE_UNITS / 2)) yield;
  }
  if (!isLegacy) out.u8(CLOSE_ARRAY);
}

const MGET: DatasetCommand = {
  ...JSON_READ,
  name: 'json.mget',
  usage: 'key... path',
  keys: ALL_BUT_LAST,
  summary: 'Return the values at one path in several documents',
  run: metered(function* ({ args, keys, reply }, meter) {
    const { segments, isLegacy } = pathIn(args.at(-1), meter);
    reply.array(args.length - 2);
    for (const key of args.slice(1, -1)) {
      if (meter.spendLinear(10 * VALUE_UNITS)) yield;
      const isDocument = keys.find(key)?.type === JSON_TYPE_NAME;
      const nodes = isDocument ? yield* select(new Document(keys, key, meter).root, segments) : undefined;
      if (nodes === undefined || (isLegacy && nodes.length === 0)) reply.nullBulk();
      else {
        const out = meter.writer(FIRST_CAPACITY);
        yield* writeText(keys, out, nodes, isLegacy);
        reply.bulk(out.view());
      }
    }
  }),
};

export const GET_MGET_COMMANDS: readonly DatasetCommand[] = [GET, MGET];
