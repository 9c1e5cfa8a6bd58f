import { CommandRenames, foldName, MAX_NAME_BYTES } from '../../commands/syntax/command-renames.ts';
import type { Directive } from '../../config/redis/directive-syntax.ts';
import { isAbsentCommand } from '../../protocol/redis/absent-names.ts';

const fold = (name: string): string => foldName(Buffer.from(name));

/**
 * Applies `rename-command` directives in order, so a command can be renamed again, or take a name that was freed.
 *
 * @param problems receives a line for each invalid directive. New names are secrets, and are never quoted.
 */
export async function renamesOf(
  directives: readonly Directive[],
  problems: string[],
): Promise<CommandRenames | undefined> {
  if (directives.length === 0) return undefined;
  const { TABLE } = await import('../../commands/execution/command-lookup.ts');
  const absent = directives
    .flatMap(({ args }) => args.map(fold))
    .filter(name => !name.includes('|') && isAbsentCommand(name));
  /** The original name of each command, by its current one. */
  const originals = new Map([...TABLE.all.map(({ name }) => name), ...absent].map(name => [name, name]));
  const renamed = new Map<string, string>();
  for (const { args, origin } of directives) {
    const [from = '', to = ''] = args.map(fold);
    const original = originals.get(from);
    if (original === undefined) problems.push(`${origin}: no such command`);
    else if (original === 'coterie')
      problems.push(`${origin}: Coterie's tools need this command; deny it with an ACL rule instead`);
    else if (to !== from && originals.has(to)) problems.push(`${origin}: a command with the new name already exists`);
    else if (to.length > MAX_NAME_BYTES) problems.push(`${origin}: expected a name of at most ${MAX_NAME_BYTES} bytes`);
    else {
      originals.delete(from);
      if (to !== '') originals.set(to, original);
      // The error for a command that Coterie lacks must quote the name that the client has sent.
      if (TABLE.lookup(Buffer.from(original)) !== undefined) renamed.set(original, to);
    }
  }
  return new CommandRenames(renamed);
}
