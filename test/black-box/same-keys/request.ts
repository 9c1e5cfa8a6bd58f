import { elements } from '../../compatibility/replies.ts';
import { keysOf } from '../commands/command-table.ts';
import { type Args, type Reply, succeeded } from '../resp.ts';

/** ARGV has the commands, each after its length. */
const RUN_ALL = `
local replies, at = {}, 1
while at <= #ARGV do
  local last = at + ARGV[at]
  replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, last))
  at = last + 1
end
return replies`;

/** Commands that a client sends together. */
export interface Request {
  readonly form: 'pipeline' | 'multi' | 'script';
  readonly commands: readonly Args[];
}

export function encodeRequest({ form, commands }: Request): readonly Args[] {
  if (form === 'pipeline') return commands;
  if (form === 'multi') return [['MULTI'], ...commands, ['EXEC']];
  const keys = [...new Set(commands.flatMap(keysOf))];
  return [['EVAL', RUN_ALL, `${keys.length}`, ...keys, ...commands.flatMap(args => [`${args.length}`, ...args])]];
}

/** The reply to each command. If a transaction or script has failed as a whole, each gets its error. */
export function decodeReplies({ form, commands }: Request, replies: readonly Reply[]): readonly Reply[] {
  if (form === 'pipeline') return replies;
  const last = replies.at(-1);
  return succeeded(last) ? elements(last) : commands.map(() => last);
}
