// Under `coterie server` these commands write Redis's files. Elsewhere they flush the data directory.

import { SINCE } from '../../protocol/redis/log-version.ts';
import type { Command, ConnectionCommand } from '../core/command.ts';
import { replyOutcome } from '../core/replies.ts';
import type { StoragePort } from '../ports/storage.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { NO_DISK, SYNTAX_ERROR } from '../syntax/errors.ts';
import { lastSaveSeconds } from './persistence-info.ts';

// Scripts recognise these texts of Redis.
const IN_PROGRESS = 'ERR Background save already in progress';
const REWRITE_IN_PROGRESS = 'ERR Background append only file rewriting already in progress';
const NEEDS_SCHEDULE =
  "ERR Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to schedule a BGSAVE whenever possible.";

const SAVE_DEFAULTS = {
  scope: 'connection',
  flags: ['admin', 'noscript', 'no_async_loading'],
  group: 'server',
  // The snapshot must have the writes that precede the command in a pipeline.
  isBarrier: true,
} as const satisfies Partial<Command>;

/** Other clients are served in the meantime. */
const SAVE: ConnectionCommand<StoragePort> = {
  ...SAVE_DEFAULTS,
  name: 'save',
  flags: [...SAVE_DEFAULTS.flags, 'no_multi'],
  summary: "Write the RDB file or flush this node's changes, and reply when that is done",
  run({ connection, reply, server }) {
    const { disk, saves } = server;
    if (saves === undefined && disk === undefined) return reply.error(NO_DISK);
    if (saves?.requested.has('bgsave') || disk?.isSaving) return reply.error(IN_PROGRESS);
    const fill = server.deferReply(connection);
    const done = (error: string | undefined): void => fill(later => replyOutcome(later, error));
    if (saves === undefined) disk!.save(done);
    else saves.request('save', done);
  },
};

const BGSAVE: ConnectionCommand<StoragePort> = {
  ...SAVE_DEFAULTS,
  name: 'bgsave',
  usage: '[SCHEDULE]',
  summary: "Start to write the RDB file or to flush this node's changes, and reply at once",
  run({ args, isInExec, reply, server }) {
    const { disk, saves } = server;
    const maySchedule = args.length === 2;
    if (args.length > 2 || (maySchedule && !isKeyword(args[1]!, 'schedule'))) return reply.error(SYNTAX_ERROR);
    if (saves === undefined) {
      if (disk === undefined) return reply.error(NO_DISK);
      if (disk.isSaving) return reply.error(IN_PROGRESS);
      disk.saveInBackground();
      return reply.simple('Background saving started');
    }
    const refusal = saves.requested.has('bgsave') ? IN_PROGRESS : saves.refusal();
    if (refusal !== undefined) return reply.error(refusal);
    const isPostponed = isInExec || saves.requested.has('bgrewriteaof');
    if (isPostponed && !isInExec && !maySchedule) return reply.error(NEEDS_SCHEDULE);
    saves.request('bgsave');
    reply.simple(isPostponed ? 'Background saving scheduled' : 'Background saving started');
  },
};

const BGREWRITEAOF: ConnectionCommand<StoragePort> = {
  ...SAVE_DEFAULTS,
  name: 'bgrewriteaof',
  logVersion: SINCE.serverCommands,
  summary: 'Start to replace the append-only file with a snapshot, and reply at once',
  run({ isInExec, reply, server: { saves } }) {
    if (saves === undefined) return reply.error('ERR only coterie server has an append-only file');
    const refusal = saves.requested.has('bgrewriteaof') ? REWRITE_IN_PROGRESS : saves.refusal();
    if (refusal !== undefined) return reply.error(refusal);
    const isPostponed = isInExec || saves.requested.size > 0;
    saves.request('bgrewriteaof');
    reply.simple(`Background append only file rewriting ${isPostponed ? 'scheduled' : 'started'}`);
  },
};

const LASTSAVE: Command = {
  name: 'lastsave',
  scope: 'connection',
  flags: ['loading', 'stale', 'fast'],
  categories: ['admin', 'dangerous'],
  summary: "Return the Unix time of this node's last save",
  group: 'server',
  run: ({ reply, server }) => reply.integer(lastSaveSeconds(server)),
};

export const SAVE_COMMANDS: readonly Command[] = [SAVE, BGSAVE, BGREWRITEAOF, LASTSAVE];
