import { assert } from '../lib/assert.ts';
import type { Command, ConnectionCommand } from './command.ts';

/** The fields that each container sets itself. */
type ContainerData = Pick<Command, 'name' | 'summary' | 'since' | 'group'>;

/**
 * A command that only has subcommands, and `HELP` for them.
 *
 * @param help the lines of `HELP` without its first and its last two.
 */
export function container(data: ContainerData, subcommands: readonly Command[], help: readonly string[]): Command {
  return {
    ...data,
    scope: 'connection',
    arity: -2,
    flags: [],
    categories: [],
    complexity: 'Depends on subcommand.',
    subcommands: [...subcommands, helpCommand(data.name, data.group, help)],
    run: () => assert(false, `Cannot run ${data.name}: it only holds subcommands`),
  };
}

/** The `HELP` of a container in Redis's layout (networking.c, `addReplyHelp`). */
export function helpCommand(name: string, group: string, help: readonly string[]): ConnectionCommand {
  const lines = [
    `${name.toUpperCase()} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`,
    ...help,
    'HELP',
    '    Prints this help.',
  ];
  return {
    name: 'help',
    scope: 'connection',
    arity: 2,
    flags: ['loading', 'stale'],
    // As in Redis.
    ...(name === 'pubsub' && { categories: [] }),
    summary: 'Show helpful text about the different subcommands',
    since: '5.0.0',
    group,
    complexity: 'O(1)',
    run({ reply }) {
      reply.array(lines.length);
      for (const line of lines) reply.simple(line);
    },
  };
}
