import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';

export interface FunctionStats {
  /** The `FCALL` that is running, in latin1. */
  readonly running?: { readonly command: readonly string[]; readonly ms: number };
  readonly libraryCount: number;
  readonly functionCount: number;
}

/** The reply to `FUNCTION STATS`. */
export function writeFunctionStats(reply: ReplyWriter, { running, libraryCount, functionCount }: FunctionStats): void {
  reply.map(2);
  reply.bulkString('running_script');
  if (running === undefined) reply.nullBulk();
  else {
    const command = running.command.map(arg => Buffer.from(arg, 'latin1'));
    reply.map(3);
    reply.bulkString('name');
    reply.bulk(command[1]!);
    reply.bulkString('command');
    reply.array(command.length);
    for (const arg of command) reply.bulk(arg);
    reply.bulkString('duration_ms');
    reply.integer(Math.floor(running.ms));
  }
  reply.bulkString('engines');
  reply.map(1);
  reply.bulkString('LUA');
  reply.map(2);
  reply.bulkString('libraries_count');
  reply.integer(libraryCount);
  reply.bulkString('functions_count');
  reply.integer(functionCount);
}
