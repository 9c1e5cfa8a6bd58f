import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { errorOfSteps } from '../../protocol/resp/partial-errors.ts';
import { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { END_OF_KEYS, FIRST_POSITION, type KeyPage, type ScanPosition } from '../../storage/operations/key-page.ts';
import type { AllKeyspacesCommand, Command, KeyspaceCommand } from '../core/command.ts';
import type { AnyContext, Unavailable } from '../core/context.ts';
import { replyOutcome } from '../core/replies.ts';
import { INVALID_CURSOR, matching, parseCursor, parseScanOptions, patternOf, TOO_SLOW } from '../core/scan-options.ts';
import { isKeyword, parseName } from '../syntax/arguments.ts';
import { NO_MEMORY_FOR_REPLY, SYNTAX_ERROR } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';

/** Keys examined per event-loop iteration. */
const PAGE_KEYS = 1000;

/** One node replies for the cluster, so the tips omit `request_policy`, which would make clients query every node. */
const WHOLE_KEYSPACE_DEFAULTS = {
  flags: ['readonly'],
  categories: ['keyspace'],
  group: 'generic',
  scope: 'keyspace',
} as const satisfies Partial<KeyspaceCommand>;

/** The cursor is a position in the order of all keys. */
const SCAN: KeyspaceCommand = {
  ...WHOLE_KEYSPACE_DEFAULTS,
  name: 'scan',
  logVersion: SINCE.genericCommands,
  usage: 'cursor [MATCH pattern] [COUNT count] [TYPE type]',
  summary: 'Iterate over the keys of the whole keyspace with a cursor',
  tips: ['nondeterministic_output'],
  run({ args, reply, keyspace }) {
    const cursor = parseCursor(args[1]!);
    if (cursor === undefined) return reply.error(INVALID_CURSOR);
    const options = parseScanOptions(args.slice(2), 'type');
    if (typeof options === 'string') return reply.error(options);
    const { pattern, count, type } = options;
    const fill = keyspace.deferReply();
    const replyPage = (page: KeyPage | Unavailable): void => {
      if ('unavailable' in page) return fill(later => later.error(`UNAVAILABLE ${page.unavailable}`));
      const keys = matching(page.keys, key => key, pattern, keyspace);
      const next = String(page.next === END_OF_KEYS ? 0 : page.next);
      fill(later => (keys === undefined ? later.error(TOO_SLOW) : writeData(later, [next, keys])));
    };
    keyspace.list(Math.min(cursor, END_OF_KEYS), count, replyPage, type && parseName(type).toLowerCase());
  },
};

/** Reads the keyspace page by page, so that other clients are served in between. */
const KEYS: KeyspaceCommand = {
  ...WHOLE_KEYSPACE_DEFAULTS,
  name: 'keys',
  logVersion: SINCE.genericCommands,
  usage: 'pattern',
  categories: ['keyspace', 'dangerous'],
  summary: 'List all matching keys of the whole keyspace in one reply',
  tips: ['nondeterministic_output_order'],
  run({ args, keyspace, reply }) {
    const pattern = patternOf(args[1]!);
    const deferred = keyspace.deferReply();
    let heldBytes = 0;
    const fill: typeof deferred = write => {
      keyspace.resizeReply?.(heldBytes, 0);
      deferred(write);
    };
    const fail = (error: string): void => fill(later => later.error(error));
    const found = new ReplyWriter();
    found.budget = reply.budget;
    let count = 0;
    let bytes = 0;
    const readFrom = (position: ScanPosition): void =>
      keyspace.list(position, PAGE_KEYS, page => {
        if ('unavailable' in page) return fail(`UNAVAILABLE ${page.unavailable}`);
        const keys = matching(page.keys, key => key, pattern, keyspace);
        if (keys === undefined) return fail(TOO_SLOW);
        for (const key of keys) {
          found.bulk(key);
          count++;
          bytes += key.length;
        }
        if (bytes > keyspace.maxReplyBytes)
          return fail(`ERR one reply has at most ${keyspace.maxReplyBytes} bytes of keys: use SCAN`);
        if (keyspace.resizeReply?.(heldBytes, found.byteLength) === false) return fail(NO_MEMORY_FOR_REPLY);
        heldBytes = found.byteLength;
        if (page.next < END_OF_KEYS) return keyspace.runLater(() => readFrom(page.next));
        fill(later => {
          later.array(count);
          for (const segment of found.detachSegments()) later.raw(segment);
        });
      });
    readFrom(FIRST_POSITION);
  },
};

/** The number of keys from which RANDOMKEY picks one. */
const SAMPLE_SIZE = 16;

/** Picks a random scan position, then one of the keys that follow it. */
const RANDOMKEY: KeyspaceCommand = {
  ...WHOLE_KEYSPACE_DEFAULTS,
  name: 'randomkey',
  logVersion: SINCE.genericCommands,
  summary: 'Return a random key of the whole keyspace',
  tips: ['nondeterministic_output'],
  run({ keyspace }) {
    const fill = keyspace.deferReply();
    const first = keyspace.random(2 ** 32) * (END_OF_KEYS / 2 ** 32);
    const sampleFrom = (position: ScanPosition, isSecondRound: boolean): void =>
      keyspace.list(position, SAMPLE_SIZE, page => {
        if ('unavailable' in page) return fill(later => later.error(`UNAVAILABLE ${page.unavailable}`));
        const { keys, next } = page;
        if (keys.length > 0) return fill(later => later.bulk(keys[keyspace.random(keys.length)]!));
        if (isSecondRound && next > first) return fill(later => later.nullBulk());
        const isEnd = next === END_OF_KEYS;
        keyspace.runLater(() => sampleFrom(isEnd ? FIRST_POSITION : next, isSecondRound || isEnd));
      });
    sampleFrom(first, false);
  },
};

/** Counts each key once, however many replicas have it. */
const DBSIZE: KeyspaceCommand = {
  ...WHOLE_KEYSPACE_DEFAULTS,
  name: 'dbsize',
  flags: ['readonly', 'fast'],
  summary: 'Count the keys of this keyspace in the whole cluster',
  tips: [],
  group: 'server',
  run({ keyspace }) {
    const fill = keyspace.deferReply();
    keyspace.count(result =>
      fill(later => {
        if ('unavailable' in result) later.error(`UNAVAILABLE ${result.unavailable}`);
        else later.integer(result.count);
      }),
    );
  },
};

/** `ASYNC` and `SYNC` behave alike: the keys vanish at once, and their memory is freed incrementally. */
const FLUSH_DEFAULTS = {
  usage: '[ASYNC|SYNC]',
  flags: ['write'],
  categories: ['keyspace', 'dangerous'],
  group: 'server',
  tips: [],
} as const satisfies Partial<Command>;

const FLUSHDB: KeyspaceCommand = {
  ...FLUSH_DEFAULTS,
  name: 'flushdb',
  scope: 'keyspace',
  summary: 'Empty the selected database, on all nodes',
  run(context) {
    if (!isFlush(context)) return;
    const fill = context.keyspace.deferReply();
    context.keyspace.flush(error => fill(reply => replyOutcome(reply, error)));
  },
};

const FLUSHALL: AllKeyspacesCommand = {
  ...FLUSH_DEFAULTS,
  name: 'flushall',
  scope: 'all-keyspaces',
  logVersion: SINCE.databases,
  formerly: { isLocal: true },
  summary: 'Empty every database, on all nodes',
  runOnReplica(context) {
    if (!isFlush(context)) return;
    context.databases.flushAll();
    context.reply.ok();
  },
  run(context) {
    if (!isFlush(context)) return;
    const { connection, server } = context;
    const fill = server.deferReply(connection);
    const slots = server.clusterView.endpointOf(connection)?.slots;
    const keyspaces = slots === undefined ? server.keyspaces() : [keyspaceWith(server.keyspaces(), connection.db)!];
    const errors: (string | undefined)[] = [];
    const done = (error: string | undefined): void => {
      if (errors.push(error) === keyspaces.length) fill(reply => replyOutcome(reply, errorOfSteps(errors)));
    };
    for (const { db } of keyspaces) server.flushKeyspace(db, done, slots);
  },
};

/** Validates the arguments of a flush. If they are invalid, writes an error and returns false. */
function isFlush({ args, reply }: AnyContext): boolean {
  const hasMode = args.length === 2 && (isKeyword(args[1]!, 'async') || isKeyword(args[1]!, 'sync'));
  if (args.length === 1 || hasMode) return true;
  reply.error(SYNTAX_ERROR);
  return false;
}

export const SCAN_FLUSH_COMMANDS: readonly Command[] = [SCAN, KEYS, RANDOMKEY, DBSIZE, FLUSHDB, FLUSHALL];
