import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { absolute } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { DatasetCommand } from '../core/command.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { keywordIn } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { ExpiryOption } from './expiry-option.ts';

const MAX_KEY_COUNT = 2 ** 31 - 1;

export const MSETEX: DatasetCommand = {
  name: 'msetex',
  scope: 'dataset',
  usage:
    'numkeys (key value)... [NX|XX] [EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL]',
  flags: ['write', 'denyoom', 'movablekeys'],
  keyCountAt: 1,
  keyCountStep: 2,
  keyFlags: ['OW', 'update'],
  summary: 'Set several strings with one expiry, optionally only if all or none of the keys exist',
  since: '8.4.0',
  complexity: 'O(N)',
  group: 'string',
  logVersion: SINCE.redis88,
  run({ args, keys, reply, server }) {
    const count = parseInteger(args[1]!) ?? 0;
    if (count < 1 || count > MAX_KEY_COUNT) return reply.error('ERR invalid numkeys value');
    if (2 + 2 * count > args.length) return reply.error('ERR wrong number of key-value pairs');
    const { condition, expiry } = parseOptions(args.slice(2 + 2 * count), server.wallMs());
    const names = Array.from({ length: count }, (_, i) => args[2 + 2 * i]!);
    const fails = (from: number, to: number): boolean =>
      names.slice(from, to).some(key => (keys.find(key) === undefined) === (condition === 'xx'));
    const set = (i: number): void => {
      keys.put(names[i]!, args[3 + 2 * i]!, expiry);
      // Redis publishes them in this order, unlike for SET.
      if (expiry !== 'keep' && expiry !== NEVER) keys.notify(names[i]!, 'expire');
      keys.notify(names[i]!, 'set');
    };
    keys.searchInSlices(condition === undefined ? 0 : count, fails, hasFailed => {
      if (hasFailed) reply.integer(0);
      else eachInSlices(keys, count, set, () => reply.integer(1));
    });
  },
};

interface Options {
  readonly condition: 'nx' | 'xx' | undefined;
  readonly expiry: number | 'keep';
}

/** @throws CommandError */
function parseOptions(options: readonly Buffer[], nowMs: number): Options {
  const time = new ExpiryOption('keepttl');
  let condition: Options['condition'];
  for (let i = 0; i < options.length; i++) {
    const taken = time.parse(options, i);
    const given = keywordIn(options[i]!, ['nx', 'xx']);
    if (taken > 0) i += taken - 1;
    else if (given !== undefined && given === (condition ?? given)) condition = given;
    else throw new CommandError(SYNTAX_ERROR);
  }
  const atMs = time.atMs(nowMs, 'msetex');
  if (typeof atMs === 'string') throw new CommandError(atMs);
  return { condition, expiry: time.isKeywordGiven ? 'keep' : time.isAbsolute ? absolute(atMs) : atMs };
}
