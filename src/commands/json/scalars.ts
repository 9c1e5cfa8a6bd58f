import type { Steps } from '../../lib/steps.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import type { DatasetCommand } from '../core/command.ts';
import { CommandError } from '../core/command-error.ts';
import { wrongArity } from '../core/errors.ts';
import { type Meter, VALUE_UNITS } from '../modules/meter.ts';
import { metered } from '../modules/metered.ts';
import { eachResult, JSON_WRITE, lastResult, pathIn, update, updateLengths, wrongKind } from './json-command.ts';
import { writeScalar } from './json-replies.ts';
import { rootOf } from './text/json-node.ts';
import { isInt64, type JsonNumber, numberIn, numberText } from './text/numbers.ts';
import { parseJson } from './text/parse-json.ts';
import { startsNumber } from './text/tokens.ts';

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

/** @param units the cost of one operation. */
function arithmetic(name: string, summary: string, operation: Operation, units = VALUE_UNITS): DatasetCommand {
  return {
    ...JSON_WRITE,
    name,
    usage: 'key path value',
    arity: 4,
    summary,
    run: metered(function* (context, meter) {
      const { args, reply } = context;
      const { segments, isLegacy } = pathIn(args[2], meter);
      const { text } = yield* parseJson(args[3]!, meter);
      if (!startsNumber(text[0]!)) throw new CommandError('ERR bad input number');
      const operand = numberIn(text.toString());
      yield* update<JsonNumber>(context, meter, {
        // In RESP3, a legacy path gets an array too.
        path: { segments, isLegacy: isLegacy && reply.protocol === 2 },
        kind: 'number',
        change(node, edits) {
          meter.spend(units);
          const result = operation(node.value() as JsonNumber, operand);
          edits.push({ start: node.start, end: node.end, text: Buffer.from(numberText(result)) });
          return result;
        },
        reply:
          reply.protocol === 3
            ? eachResult(reply, meter, false, result => writeScalar(reply, result))
            : results => replyAsText(reply, meter, isLegacy, results),
      });
    }),
  };
}

function* replyAsText(
  reply: ReplyWriter,
  meter: Meter,
  isLegacy: boolean,
  results: readonly (JsonNumber | undefined)[],
): Steps<void> {
  if (isLegacy) return reply.bulkString(numberText(lastResult(results)!));
  const texts: string[] = [];
  for (const result of results) {
    texts.push(result === undefined ? 'null' : numberText(result));
    if (meter.spendLinear(VALUE_UNITS)) yield;
  }
  reply.bulkString(`[${texts.join(',')}]`);
}

const TRUE = Buffer.from('true');
const FALSE = Buffer.from('false');

const TOGGLE: DatasetCommand = {
  ...JSON_WRITE,
  name: 'json.toggle',
  usage: 'key path',
  arity: 3,
  summary: 'Negate the booleans at a path',
  run: metered((context, meter) => {
    const { args, reply } = context;
    const path = pathIn(args[2], meter);
    return update<boolean>(context, meter, {
      path,
      kind: 'boolean',
      change(node, edits) {
        const value = !node.value();
        edits.push({ start: node.start, end: node.end, text: value ? TRUE : FALSE });
        return value;
      },
      reply: eachResult(reply, meter, path.isLegacy, value =>
        path.isLegacy ? reply.bulkString(String(value)) : reply.integer(Number(value)),
      ),
    });
  }),
};

const STRAPPEND: DatasetCommand = {
  ...JSON_WRITE,
  name: 'json.strappend',
  usage: 'key [path] value',
  arity: -3,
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
