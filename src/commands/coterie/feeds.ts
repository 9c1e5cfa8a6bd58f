import { FEED_CLASSES, type FeedUpdate, MAX_FEED_NAME_BYTES } from '../../protocol/redis/change-feeds.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { ScriptCommand } from '../core/command.ts';
import { integerFrom, keywordIn, truncatedText } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';

/** Like functions, feeds are defined in the root shard, and copied to the others. */
const FEED_DEFAULTS = {
  scope: 'scripts',
  logVersion: SINCE.changeFeeds,
  mayWrite: false,
  flags: ['write', 'noscript'],
  since: '7.0.0',
  group: 'coterie',
  complexity: 'O(N) where N is the number of feeds',
} as const satisfies Partial<ScriptCommand>;

const SET_FEED: ScriptCommand = {
  ...FEED_DEFAULTS,
  name: 'setfeed',
  usage: 'stream [MAXLEN count] [PREFIX prefix] [EVENTS classes]',
  arity: -5,
  summary: 'Record the changes of keys in a stream',
  run({ args, feeds, reply }) {
    feeds.set(updateIn(args));
    reply.ok();
  },
};

const DELETE_FEED: ScriptCommand = {
  ...FEED_DEFAULTS,
  name: 'delfeed',
  usage: 'stream',
  summary: 'Stop a change feed, and keep its stream',
  run: ({ args, feeds, reply }) => reply.integer(Number(feeds.delete(nameIn(args[2]!)))),
};

const LIST_FEEDS: ScriptCommand = {
  ...FEED_DEFAULTS,
  name: 'feeds',
  flags: ['noscript'],
  summary: 'List the change feeds of the selected database',
  run({ feeds, reply }) {
    const listed = feeds.list().map(({ stream, maxLength, prefix, classes }) => ({
      stream: Buffer.from(stream, 'latin1'),
      maxlen: maxLength,
      prefix: Buffer.from(prefix, 'latin1'),
      events: classes,
    }));
    writeData(reply, listed);
  },
};

function updateIn(args: readonly Buffer[]): FeedUpdate {
  let update: FeedUpdate = { stream: nameIn(args[2]!) };
  for (let i = 3; i < args.length; i += 2) {
    const [keyword, value] = [keywordIn(args[i]!, ['maxlen', 'prefix', 'events']), args[i + 1]];
    if (keyword === undefined || value === undefined) throw new CommandError(SYNTAX_ERROR);
    if (keyword === 'maxlen') update = { ...update, maxLength: maxLengthIn(value) };
    else if (keyword === 'prefix') update = { ...update, prefix: nameIn(value) };
    else update = { ...update, classes: classesIn(truncatedText(value)) };
  }
  return update;
}

function maxLengthIn(argument: Buffer): number {
  return Math.min(integerFrom(1, argument, 'ERR The MAXLEN argument must be >= 1.'), Number.MAX_SAFE_INTEGER);
}

function nameIn(argument: Buffer): string {
  if (argument.length > MAX_FEED_NAME_BYTES)
    throw new CommandError(`ERR the stream and the prefix of a feed have at most ${MAX_FEED_NAME_BYTES} bytes`);
  return argument.toString('latin1');
}

function classesIn(text: string): string {
  if (![...text].every(letter => letter === 'A' || FEED_CLASSES.includes(letter)))
    throw new CommandError(`ERR Invalid event class character. Use 'A${FEED_CLASSES}'.`);
  return [...FEED_CLASSES].filter(letter => text.includes(letter) || text.includes('A')).join('');
}

export const FEED_COMMANDS: readonly ScriptCommand[] = [SET_FEED, DELETE_FEED, LIST_FEEDS];
