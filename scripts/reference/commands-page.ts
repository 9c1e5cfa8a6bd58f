import { createCommandTable } from '../../src/commands/all-commands.ts';
import type { RegisteredCommand } from '../../src/commands/core/registered-command.ts';
import { COTERIE_HELP } from '../../src/commands/coterie/help.ts';
import { assert } from '../../src/lib/assert.ts';
import { KNOWN_DIFFERENCES } from '../../test/compatibility/known-differences.ts';
import { GROUPS, NOTES } from './command-notes.ts';
import { code, escaped, linkTo, page, table } from './markdown.ts';

const INTRODUCTION = `Every command that a node accepts. Redis's other commands are [not supported](../using/compatibility.md#unsupported-commands). A command with subcommands also has \`HELP\`.

In the syntax, capitals are keywords, \`[]\` is optional, \`|\` separates choices, \`()\` groups, and \`...\` repeats.

The column *Keyspaces* says in which [keyspaces](../using/keyspaces.md) a command works. Under \`coterie server\` or \`--preset redis\` all databases are strong, so every command works in all of them.

| Keyspaces | Meaning |
| --- | --- |
| all | Works in every keyspace. Outside strong ones, counters and collections are [CRDTs](../using/leaderless.md#concurrent-writes), scripts and atomic commands are [confined to one slot](../using/leaderless.md#scripts-and-transactions), and conditions [may hold on two nodes](../using/leaderless.md#caveats) |
| strong | Needs a [strong keyspace](../using/strong.md): without the preset, databases 3 to 15 |

Differences from Redis follow each description; many have [examples](../using/compatibility.md). [Shards](../using/shards.md#what-changes-for-clients) and the [view for cluster clients](../using/cluster-clients.md) add the rules of Redis Cluster.`;

/** Each note with the full names of its commands. The links of a known difference are relative to `docs/using`. */
const ALL_NOTES: readonly (readonly [names: readonly string[], text: string])[] = [
  ...Object.entries(NOTES).map(([names, text]) => [names.split(' '), text] as const),
  ...KNOWN_DIFFERENCES.map(
    ({ commands = [], reason }) => [commands, reason.replaceAll(/\]\((?=\w)/g, '](../using/')] as const,
  ),
];

/** The text of `docs/reference/commands.md`. */
export function commandsPage(): string {
  const commands = createCommandTable().withSubcommands.filter(isListed);
  const names = new Set(commands.map(({ fullName }) => fullName));
  for (const name of ALL_NOTES.flatMap(([noted]) => noted))
    assert(names.has(name), `Cannot add a note to ${name}: there is no such command`);
  const byGroup = Map.groupBy(commands, ({ definition }) => definition.group);
  for (const group of byGroup.keys())
    assert(group in GROUPS, `Cannot list the group ${group}: add it to GROUPS in command-notes.ts`);

  const sections = Object.entries(GROUPS).flatMap(([group, [title, ...introduction]]) => [
    `## ${title}`,
    ...introduction,
    table(['Syntax', 'Keyspaces', 'Description'], byGroup.get(group)!.flatMap(rowsOf)),
  ]);
  const contents = Object.values(GROUPS).map(([title]) => linkTo(title));
  return page('Commands', [contents.join(' · '), INTRODUCTION, ...sections]);
}

/** A container is listed only if it also runs without a subcommand, as `COMMAND` does. */
function isListed(command: RegisteredCommand): boolean {
  return command.name !== 'help' && (command.subcommands === undefined || command.acceptsArgumentCount(1));
}

/** The keyspaces that support a command. A test compares this with the replies of a node. */
export function keyspacesOf({
  definition,
  runsInStateMachine,
  inSlotTransaction,
  fullName,
}: RegisteredCommand): 'all' | 'strong' {
  if (definition.scope === 'scripts' && definition.runWithoutScripts !== undefined) return 'all';
  const needsLog = runsInStateMachine && definition.scope !== 'keys' && inSlotTransaction === 'never';
  return needsLog || fullName === 'watch' ? 'strong' : 'all';
}

function rowsOf(command: RegisteredCommand): string[][] {
  const notes = ALL_NOTES.flatMap(([names, text]) => (names.includes(command.fullName) ? text : []));
  return formsOf(command).map(([syntax, description]) => [
    code(syntax),
    keyspacesOf(command),
    [escaped(description), ...notes].join(' '),
  ]);
}

/** Redis does not document `COTERIE`, so its subcommands get the longer texts of `COTERIE HELP`. */
function formsOf({ name, fullName, definition }: RegisteredCommand): (readonly [syntax: string, text: string])[] {
  const { group, usage = '', summary } = definition;
  if (group !== 'coterie') return [[`${fullName.replace('|', ' ').toUpperCase()} ${usage}`.trimEnd(), `${summary}.`]];
  const forms = Object.entries(COTERIE_HELP).filter(([syntax]) => syntax.split(' ')[0] === name.toUpperCase());
  assert(forms.length > 0, `Cannot describe ${fullName}: add it to COTERIE_HELP`);
  return forms.map(([syntax, lines]) => [
    `COTERIE ${syntax.replaceAll(/[<>]/g, '')}`,
    lines.join(' ').replaceAll(/<(\w+)>/g, '`$1`'),
  ]);
}
