import { createCommandTable } from '../../src/commands/all-commands.ts';
import { elements, textOf } from './replies.ts';

/**
 * Lists the commands that only Redis has, as lines of Markdown.
 *
 * @param docs Redis's reply to `COMMAND DOCS` in RESP2: names, and descriptions with their subcommands.
 */
export function missingCommands(docs: string): readonly string[] {
  const table = createCommandTable();
  const missing = new Map<string, string[]>();
  const parts = elements(docs);
  for (let i = 0; i < parts.length; i += 2) {
    const name = textOf(parts[i]!);
    const fields = elements(parts[i + 1]!);
    const group = textOf(fields[fields.findIndex(field => textOf(field) === 'group') + 1]!);
    const names = table.lookup(Buffer.from(name)) === undefined ? [name] : subcommandsIn(fields);
    const lacking = names.filter(each => table.lookupFullName(Buffer.from(each)) === undefined);
    missing.set(group, [...(missing.get(group) ?? []), ...lacking]);
  }
  return [...missing]
    .filter(([, names]) => names.length > 0)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([group, names]) => `- **${group}**: ${listed(names.toSorted())}.`);
}

function subcommandsIn(fields: readonly string[]): string[] {
  const at = fields.findIndex(field => textOf(field) === 'subcommands');
  return at < 0
    ? []
    : elements(fields[at + 1]!)
        .filter((_, i) => i % 2 === 0)
        .map(textOf);
}

/** Names each container once, followed by its subcommands. */
function listed(names: readonly string[]): string {
  const code = (word: string): string => `\`${word.toUpperCase()}\``;
  const commands = Map.groupBy(
    names.map(name => name.split('|')),
    ([command]) => command!,
  );
  return Array.from(commands, ([command, calls]) => {
    const subcommands = calls.flatMap(([, subcommand]) => subcommand ?? []);
    return subcommands.length > 1
      ? `${code(command)} (${subcommands.map(code).join(', ')})`
      : code(calls[0]!.join(' '));
  }).join(', ');
}
