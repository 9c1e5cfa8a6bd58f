import { isModuleCategory } from '../syntax/command-details.ts';
import type { CommandCatalog } from '../syntax/description.ts';
import REDIS_FACTS from '../syntax/redis-facts.json' with { type: 'json' };

/** Whether Redis 7.2 knows a word of `UserRules.text`. It has no database permissions, and fewer commands. */
export function isRuleOfRedis(word: string, table: CommandCatalog): boolean {
  const rule = word.replace(/^\(|\)$/g, '');
  if (/^(db=|resetdbs$)/.test(rule)) return false;
  if (!/^[-+]/.test(rule)) return true;
  const name = rule.slice(1);
  if (name.startsWith('@')) return !isModuleCategory(name);
  // What follows the bar is a subcommand, or else a first argument.
  const isCommand = table.lookupFullName(Buffer.from(name, 'latin1')) !== undefined;
  return Object.hasOwn(REDIS_FACTS.commands, isCommand ? name : name.slice(0, name.lastIndexOf('|')));
}
