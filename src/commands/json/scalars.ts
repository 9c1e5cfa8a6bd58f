import type { Steps } from '../../lib/steps.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { type Codec, NUMBERS, type Sequence } from '../../types/dataset/compact-list.ts';
import { type Meter, VALUE_UNITS } from '../../types/dataset/meter.ts';
import { rootOf } from '../../types/json/text/json-node.ts';
import { isInt64, type JsonNumber, numberIn, numberText } from '../../types/json/text/numbers.ts';
import { parseJson } from '../../types/json/text/parse-json.ts';
import { CLOSE_ARRAY, COMMA, OPEN_ARRAY, startsNumber } from '../../types/json/text/tokens.ts';
import type { DatasetCommand } from '../core/command.ts';
import { metered } from '../core/metered.ts';
import { wrongArity } from '../syntax/errors.ts';
import { eachResult, JSON_WRITE, pathIn, update, updateLengths, wrongKind } from './json-command.ts';
import { writeScalar } from './json-replies.ts';

/** As in Redis, the result is a float unless both operands are signed 64-bit integers. */
type Operation = (a: JsonNumber, b: JsonNumber) => JsonNumber;

const add: Operation = (a, b) => checked(isInt64(a) && isInt64(b) ? a + b : Number(a) + Number(b));

const multiply: Operation = (a, b) => checked(isInt64(a) && isInt64(b) ? a * b : Number(a) * Number(b));

/** By repeated squaring, because `Math.pow` may differ between the machines of replicas. */
const power: Operation = (base, exponent) => {
  if (typeof exponent !== 'bigint' || exponent < 0n)
    throw new CommandError('ERR the exponent must be a non-negative integer');
  if (exponent === 0n) return typeof base === 'bigint' ? 1n : 1;
  const root = power(base, exponent >> 1n);
  return multiply(multiply(root, root), exponent & 1n ? base : 1n);
};

function checked(result: JsonNumber): JsonNumber {
  if (typeof result === 'bigint' && !isInt64(result)) throw new CommandError('ERR numeric overflow');
  if (typeof result === 'number' && !Number.isFinite(result)) throw new CommandError('ERR result is not a number');
  return result;
}

const NUMBER_TEXTS: Codec<string> = { write: (out, text) => out.latin1(text), read: input => input.latin1() };

/** @param units the cost of one operation. */
function arithmetic(name: string, summary: string, operation: Operation, units = VALUE_UNITS): DatasetCommand {
  return {
    ...JSON_WRITE,
    name,
    usage: 'key path value',
    summary,
    run: metered(function* (context, meter) {
      const { args, reply } = context;
      const { segments, isLegacy } = pathIn(args[2], meter);
      const { text } = yield* parseJson(args[3]!, meter);
      if (!startsNumber(text[0]!)) throw new CommandError('ERR bad input number');
      const operand = numberIn(text.toString());
      yield* update<string>(context, meter, {
        // In RESP3, a legacy path gets an array too.
        path: { segments, isLegacy: isLegacy && reply.protocol === 2 },
        kind: 'number',
        change(node, edits) {
          meter.spend(units);
          const result = numberText(operation(node.value() as JsonNumber, operand));
          edits.push({ start: node.start, end: node.end, text: Buffer.from(result) });
          return result;
        },
        codecFor: () => NUMBER_TEXTS,
        reply:
          reply.protocol === 3
            ? eachResult(reply, meter, false, result => writeScalar(reply, numberIn(result)))
            : results => replyAsText(reply, meter, isLegacy, results),
      });
    }),
  };
}

function* replyAsText(
  reply: ReplyWriter,
  meter: Meter,
  isLegacy: boolean,
  results: Sequence<string | undefined>,
): Steps<void> {
  if (isLegacy) return reply.bulkString(results.at(0)!);
  const out = meter.writer(32);
  out.u8(OPEN_ARRAY);
  for (const result of results) {
    const text = result ?? 'null';
    if (out.length > 1) out.u8(COMMA);
    for (let i = 0; i < text.length; i++) out.u8(text.charCodeAt(i));
    if (meter.spendLinear(VALUE_UNITS)) yield;
  }
  out.u8(CLOSE_ARRAY);
  reply.bulk(out.view());
}

const TRUE = Buffer.from('true');
const FALSE = Buffer.from('false');

const TOGGLE: DatasetCommand = {
  ...JSON_WRITE,
  name: 'json.toggle',
  usage: 'key path',
  summary: 'Negate the booleans at a path',
  run: metered((context, meter) => {
    const { args, reply } = context;
    const path = pathIn(args[2], meter);
    return update<number>(context, meter, {
      path,
      kind: 'boolean',
      change(node, edits) {
        const value = !node.value();
        edits.push({ start: node.start, end: node.end, text: value ? TRUE : FALSE });
        return Number(value);
      },
      codecFor: () => NUMBERS,
      reply: eachResult(reply, meter, path.isLegacy, value =>
        path.isLegacy ? reply.bulkString(String(value === 1)) : reply.integer(value),
      ),
    });
  }),
};

const STRAPPEND: DatasetCommand = {
  ...JSON_WRITE,
  name: 'json.strappend',
  usage: 'key [path] value',
  summary: 'Append to the strings at a path',
  run: metered(function* (context, meter) {
    const { args } = context;
    if (args.length > 4) throw new CommandError(wrongArity('json.strappend'));
    const path = pathIn(args.length === 4 ? args[2] : undefined, meter);
    const suffix = yield* rootOf((yield* parseJson(args.at(-1)!, meter)).text, meter);
    if (suffix.kind !== 'string') throw new CommandError(wrongKind('string'));
    const text = suffix.view().subarray(1, -1);
    const addedBytes = suffix.stringBytes();
    yield* updateLengths(context, meter, {
      path,
      kind: 'string',
      change(node, edits) {
        edits.push({ start: node.end - 1, end: node.end - 1, text });
        return node.stringBytes() + addedBytes;
      },
    });
  }),
};

export const SCALAR_COMMANDS: readonly DatasetCommand[] = [
  arithmetic('json.numincrby', 'Add to the numbers at a path', add),
  arithmetic('json.nummultby', 'Multiply the numbers at a path', multiply),
  arithmetic('json.numpowby', 'Raise the numbers at a path to a power', power, 20 * VALUE_UNITS),
  TOGGLE,
  STRAPPEND,
];
