import { assert } from '../../lib/assert.ts';
import { FIRST_VERSION } from '../../protocol/redis/log-version.ts';
import type { Command, ConnectionCommand } from './command.ts';

/** The fields that each container sets itself. */
type ContainerData = Pick<Command, 'name' | 'summary' | 'since' | 'group' | 'logVersion'>;

/**
 * Creates a container: a command that consists of subcommands. Adds `HELP`.
 *
 * @param help the body of `HELP`, if the summaries are not enough.
 */
export function container(
  data: ContainerData,
  subcommands: readonly Command[],
  help = helpLines(subcommands),
): ConnectionCommand {
  return {
    ...data,
    scope: 'connection',
    arity: -2,
    flags: [],
    categories: [],
    subcommands: [
      ...subcommands,
      { ...helpCommand(data.name, data.group, help), logVersion: data.logVersion ?? FIRST_VERSION },
    ],
    run: () => assert(false, `Cannot run ${data.name}: it only holds subcommands`),
  };
}

/** Two lines per subcommand, sorted by name: its syntax and its summary. */
export function helpLines(subcommands: readonly Pick<Command, 'name' | 'usage' | 'summary'>[]): readonly string[] {
  return subcommands
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap(({ name, usage = '', summary }) => [
      `${name.toUpperCase()} ${usage.replaceAll(/[a-z][\w:-]*/g, '<$&>')}`.trimEnd(),
      `    ${summary}.`,
    ]);
}

/** The `HELP` of a container: an array of status lines, as in Redis. */
export function helpCommand(name: string, group: string, help: readonly string[]): ConnectionCommand {
  const own = { name: 'help', summary: 'List the subcommands and what they do' };
  const lines = [
    `${name.toUpperCase()} <subcommand> [<argument>...] takes one of these:`,
    ...help,
    ...helpLines([own]),
  ];
  return {
    ...own,
    scope: 'connection',
    flags: ['loading', 'stale'],
    // As in Redis.
    ...(name === 'pubsub' && { categories: [] }),
    since: '5.0.0',
    group,
    complexity: 'O(1)',
    run({ reply }) {
      reply.array(lines.length);
      for (const line of lines) reply.simple(line);
    },
  };
}
