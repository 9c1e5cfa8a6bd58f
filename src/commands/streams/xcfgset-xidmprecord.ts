import { MAX_IDEMPOTENCY } from '../../protocol/rdb/streams.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { idAt, parseId } from '../../types/streams/stream-id.ts';
import type { DatasetCommand } from '../core/command.ts';
import { integerOf, isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { openStream, REDIS_88_DEFAULTS } from './stream-command.ts';

const NO_KEY = 'ERR no such key';

const XCFGSET: DatasetCommand = {
  ...REDIS_88_DEFAULTS,
  name: 'xcfgset',
  usage: 'key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]',
  keyFlags: ['RW', 'update'],
  summary: 'Set for how long, and for how many messages per producer, a stream detects duplicates',
  since: '8.6.0',
  run({ args, keys, reply }) {
    const stream = openStream(keys, args[1]!);
    if (!stream.exists) return reply.error(NO_KEY);
    const before = stream.idempotency;
    stream.changeIdempotency(parseLimits(args));
    if (LIMITS.every(({ field }) => stream.idempotency[field] === before[field])) return reply.ok();
    const { from, count } = stream.producers(0).elements;
    keys.inSlices(
      count,
      (begin, end) => stream.removeElements(from, end - begin),
      () => reply.ok(),
    );
  },
};

const LIMITS = [
  { option: 'idmp-duration', field: 'durationSeconds', unit: 'seconds' },
  { option: 'idmp-maxsize', field: 'maxSize', unit: 'entries' },
] as const;

type Limits = Partial<Record<(typeof LIMITS)[number]['field'], number>>;

/** @throws CommandError */
function parseLimits(args: readonly Buffer[]): Limits {
  if (args.length === 2) throw new CommandError('ERR At least one parameter must be specified');
  const limits: Limits = {};
  for (let i = 2; i < args.length; i += 2) {
    const limit = LIMITS.find(({ option }) => isKeyword(args[i]!, option));
    if (limit === undefined || i + 1 === args.length) throw new CommandError(SYNTAX_ERROR);
    const [name, max] = [limit.option.toUpperCase(), MAX_IDEMPOTENCY[limit.field]];
    if (limit.field in limits) throw new CommandError(`ERR ${name} specified multiple times`);
    const value = integerOf(args[i + 1]!);
    if (value < 1 || value > max) throw new CommandError(`ERR ${name} must be between 1 and ${max} ${limit.unit}`);
    limits[limit.field] = value;
  }
  return limits;
}

const XIDMPRECORD: DatasetCommand = {
  ...REDIS_88_DEFAULTS,
  name: 'xidmprecord',
  usage: 'key producer message id',
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'update'],
  summary: 'Record that an idempotent producer has added an existing entry',
  since: '8.6.2',
  run({ args, keys, reply, server }) {
    const [producer, message] = [args[2]!, args[3]!];
    const id = parseId(args[4]!);
    if (producer.length === 0) return reply.error('ERR producer ID must be non-empty');
    if (message.length === 0) return reply.error('ERR idempotent ID must be non-empty');
    const stream = openStream(keys, args[1]!);
    if (!stream.exists) return reply.error(NO_KEY);
    if (!stream.has(id)) return reply.error('ERR No such message in stream');
    const producers = stream.producers(server.wallMs());
    const known = producers.idOf(producer, message);
    if (known === id) return reply.ok();
    // The source of an import may have a clock that is ahead, by which the known message had expired.
    if (known !== undefined && id < known + idAt(1000 * stream.idempotency.durationSeconds - 1))
      return reply.error('ERR IID already exists for this producer with a different stream ID');
    producers.add({ producer, message, id });
    stream.changeIdempotency({ added: stream.idempotency.added + 1n });
    reply.ok();
  },
};

export const XCFGSET_XIDMPRECORD_COMMANDS: readonly DatasetCommand[] = [XCFGSET, XIDMPRECORD];
