import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { type Meter, VALUE_UNITS } from '../../types/dataset/meter.ts';
import { addRemovals, entryOf } from '../../types/json/edits.ts';
import { checkDepth, checkSize } from '../../types/json/limits.ts';
import { areEqual, JsonNode, rootOf } from '../../types/json/text/json-node.ts';
import { parseJson } from '../../types/json/text/parse-json.ts';
import { COMMA } from '../../types/json/text/tokens.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { metered } from '../core/metered.ts';
import { integerOf, isKeyword } from '../syntax/arguments.ts';
import { wrongArity } from '../syntax/errors.ts';
import {
  eachResult,
  inspect,
  JSON_READ,
  JSON_REMOVE,
  JSON_WRITE,
  NO_PATH,
  pathIn,
  update,
  updateLengths,
  wrongKind,
} from './json-command.ts';
import { replyFormatIn, writeValue } from './json-replies.ts';

const ARRAPPEND: DatasetCommand = {
  ...JSON_WRITE,
  name: 'json.arrappend',
  usage: 'key path value...',
  summary: 'Append values to the arrays at a path',
  run: metered((context, meter) => insert(context, meter, undefined, context.args.slice(3))),
};

const ARRINSERT: DatasetCommand = {
  ...JSON_WRITE,
  name: 'json.arrinsert',
  usage: 'key path index value...',
  summary: 'Insert values into the arrays at a path',
  run: metered((context, meter) => insert(context, meter, integerOf(context.args[3]!), context.args.slice(4))),
};

/** @param index undefined to append. */
function* insert(
  context: DatasetContext,
  meter: Meter,
  index: number | undefined,
  values: readonly Buffer[],
): Steps<void> {
  const path = pathIn(context.args[2], meter);
  const out = meter.writer(64);
  let depth = 0;
  out.u8(COMMA);
  for (const argument of values) {
    const value = yield* parseJson(argument, meter);
    checkSize(out.length + value.text.length);
    out.raw(value.text);
    out.u8(COMMA);
    depth = Math.max(depth, value.depth);
    meter.spendLinear(2 * VALUE_UNITS);
  }
  const betweenCommas = out.view();
  const [inserted, appended, alone] = [
    betweenCommas.subarray(1),
    betweenCommas.subarray(0, -1),
    betweenCommas.subarray(1, -1),
  ];
  yield* updateLengths(context, meter, {
    path,
    kind: 'array',
    change(array, edits) {
      const size = array.size();
      const position = fromStart(index ?? size, size);
      if (position < 0 || position > size) throw new CommandError('ERR index out of bounds');
      checkDepth(array.depth + 1 + depth);
      const at = position < size ? array.element(position)!.start : array.end - 1;
      const text = position < size ? inserted : size > 0 ? appended : alone;
      edits.push({ start: at, end: at, text });
      return size + values.length;
    },
  });
}

const ARRPOP: DatasetCommand = {
  ...JSON_REMOVE,
  name: 'json.arrpop',
  usage: 'key [FORMAT format] [path [index]]',
  summary: 'Remove and return an element of each array at a path',
  run: metered((context, meter) => {
    const { args, reply } = context;
    const hasFormat = args.length > 3 && isKeyword(args[2]!, 'format');
    const format = hasFormat ? replyFormatIn(args[3]!, 'strings', reply) : 'text';
    const [pathArgument, indexArgument, surplus] = args.slice(hasFormat ? 4 : 2);
    if (surplus !== undefined) throw new CommandError(wrongArity('json.arrpop'));
    const path = pathIn(pathArgument, meter);
    const index = indexArgument === undefined ? -1 : integerOf(indexArgument);
    return update<JsonNode>(context, meter, {
      path,
      kind: 'array',
      change(array, edits) {
        if (!array.hasChildren) return undefined;
        const element = array.element(clamped(index, array.size()))!;
        addRemovals(edits, array.text, [entryOf(element)]);
        return element;
      },
      codecFor: JsonNode.codecFor,
      reply: eachResult(reply, meter, path.isLegacy, element => writeValue(reply, element, format)),
    });
  }),
};

const ARRTRIM: DatasetCommand = {
  ...JSON_REMOVE,
  name: 'json.arrtrim',
  usage: 'key path start stop',
  summary: 'Keep only a range of each array at a path',
  run: metered((context, meter) => {
    const { args } = context;
    const [start, stop] = [integerOf(args[3]!), integerOf(args[4]!)];
    return updateLengths(context, meter, {
      path: pathIn(args[2], meter),
      kind: 'array',
      change(array, edits) {
        const size = array.size();
        const [first, last] = [Math.max(0, fromStart(start, size)), clamped(stop, size)];
        const remove = (from: number, to: number) => edits.push({ start: from, end: to, text: NO_BYTES });
        if (first > last) remove(array.start + 1, array.end - 1);
        else {
          remove(array.start + 1, array.element(first)!.start);
          remove(array.element(last)!.end, array.end - 1);
        }
        return Math.max(0, last - first + 1);
      },
    });
  }),
};

const ARRINDEX: DatasetCommand = {
  ...JSON_READ,
  name: 'json.arrindex',
  usage: 'key path value [start [stop]]',
  summary: 'Find the first occurrence of a value in each array at a path',
  run: metered(function* (context, meter) {
    const { args, reply } = context;
    if (args.length > 6) throw new CommandError(wrongArity('json.arrindex'));
    const [start = 0, stop = 0] = args.slice(4).map(argument => integerOf(argument));
    const wanted = yield* rootOf((yield* parseJson(args[3]!, meter)).text, meter);
    yield* inspect(context, meter, {
      only: { kind: 'array', error: wrongKind('array') },
      noKey: () => NO_PATH,
      noMatch: NO_PATH,
      *write(array) {
        const size = array.size();
        const end = stop === 0 ? size : fromStart(stop, size);
        let index = clamped(start, size);
        for (
          let element = array.element(index);
          element !== undefined && index < end;
          element = element.next(), index++
        )
          if (yield* areEqual(element, wanted, (a, b) => a === b)) return reply.integer(index);
        reply.integer(-1);
      },
    });
  }),
};

function fromStart(index: number, size: number): number {
  return index < 0 ? size + index : index;
}

/** The nearest existing position; -1 in an empty array. */
function clamped(index: number, size: number): number {
  return Math.min(Math.max(0, fromStart(index, size)), size - 1);
}

export const ARRAY_COMMANDS: readonly DatasetCommand[] = [ARRAPPEND, ARRINSERT, ARRPOP, ARRTRIM, ARRINDEX];
