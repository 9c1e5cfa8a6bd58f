import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { VALUE_UNITS } from '../../types/dataset/meter.ts';
import { type Command, type DatasetCommand, SECOND_ARGUMENT } from '../core/command.ts';
import { container } from '../core/container.ts';
import { metered } from '../core/metered.ts';
import { type Inspection, inspect, JSON_READ, NO_KEY, NO_PATH, pathIn, wrongKind } from './json-command.ts';
import { writeValue } from './json-replies.ts';

function inspecting(name: string, summary: string, begin: (reply: ReplyWriter) => Inspection): DatasetCommand {
  return {
    ...JSON_READ,
    name,
    usage: 'key [path]',
    summary,
    run: metered(function* (context, meter) {
      yield* inspect(context, meter, begin(context.reply));
    }),
  };
}

// What is an error and what is null differs from command to command, as in Redis.

function unlessLegacy(error: string): Inspection['noKey'] {
  return ({ isLegacy }) => (isLegacy ? undefined : error);
}

const ARRLEN = inspecting('json.arrlen', 'Count the elements of each array at a path', reply => ({
  only: { kind: 'array', error: `${NO_PATH} or not an array` },
  noKey: unlessLegacy(NO_KEY),
  noMatch: NO_PATH,
  write: array => reply.integer(array.size()),
}));

const OBJLEN = inspecting('json.objlen', 'Count the members of each object at a path', reply => ({
  only: { kind: 'object', error: wrongKind('object') },
  noKey: unlessLegacy(`${NO_PATH} or not an object`),
  noMatch: undefined,
  write: object => reply.integer(object.size()),
}));

const OBJKEYS = inspecting('json.objkeys', 'List the member names of each object at a path', reply => ({
  only: { kind: 'object', error: `${NO_PATH} or not an object` },
  noKey: unlessLegacy(NO_KEY),
  noMatch: undefined,
  *write(object) {
    reply.array(object.size());
    for (let member = object.first(); member !== undefined; member = member.next()) {
      reply.bulkString(member.name());
      if (object.text.meter.spend(2 * VALUE_UNITS)) yield;
    }
  },
}));

const STRLEN = inspecting('json.strlen', 'Return the length in bytes of each string at a path', reply => ({
  only: { kind: 'string', error: wrongKind('string') },
  noKey: unlessLegacy(NO_KEY),
  noMatch: NO_PATH,
  write: string => reply.integer(string.stringBytes()),
}));

const RESP = inspecting('json.resp', 'Return the values at a path as nested RESP arrays', reply => ({
  noKey: () => undefined,
  noMatch: NO_PATH,
  write: node => writeValue(reply, node, 'resp'),
}));

const TYPE = inspecting('json.type', 'Return the type of each value at a path', reply => {
  if (reply.protocol === 3) reply.array(1);
  return {
    noKey: () => undefined,
    noMatch: undefined,
    write: node => reply.bulkString(node.kind === 'number' && typeof node.value() === 'bigint' ? 'integer' : node.kind),
  };
});

const MEMORY: DatasetCommand = {
  ...JSON_READ,
  name: 'memory',
  usage: 'key [path]',
  keys: SECOND_ARGUMENT,
  summary: 'Return the size in bytes of each value at a path',
  run: metered(function* ({ args, keys, reply }, meter) {
    if (keys.find(args[2]!) === undefined) return pathIn(args[3], meter).isLegacy ? reply.integer(0) : reply.array(0);
    yield* inspect({ args: args.slice(1), keys, reply }, meter, {
      noKey: () => NO_KEY,
      noMatch: NO_PATH,
      write: ({ start, end }) => reply.integer(end - start),
    });
  }),
};

const { group, since, logVersion } = JSON_READ;
const DEBUG = container({ name: 'json.debug', summary: 'Inspect JSON documents', group, since, logVersion }, [MEMORY]);

export const INSPECTION_COMMANDS: readonly Command[] = [ARRLEN, OBJLEN, OBJKEYS, STRLEN, RESP, TYPE, DEBUG];
