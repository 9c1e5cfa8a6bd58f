// The `search-*` settings of the client's node travel with a query, so that the coordinator and all shards parse it
// alike. Those that differ from their defaults form one last argument, which a node without these settings rejects.

import {
  DEFAULT_SEARCH_SETTINGS,
  isSearchNumber,
  OOM_POLICIES,
  SCORER_NAMES,
  SEARCH_NUMBERS,
  type SearchSettings,
} from '../protocol/redis/search-settings.ts';
import { Arguments } from './arguments.ts';

const MARK = '\0search settings:';
const COMMANDS: ReadonlySet<string | undefined> = new Set(['ft.search', 'ft.aggregate', 'ft.hybrid', 'ft.info']);
const DEFAULTS = Object.entries(DEFAULT_SEARCH_SETTINGS).map(([name, value]) => [name, String(value)] as const);

/** Leaves a command unchanged if no setting affects it. */
export function withSettings(
  args: readonly Buffer[],
  commandName: string | undefined,
  settingOf: (name: string) => string | undefined,
): readonly Buffer[] {
  if (!COMMANDS.has(commandName)) return args;
  const changed = DEFAULTS.filter(([name, standard]) => (settingOf(name) ?? standard) !== standard);
  if (changed.length === 0) return args;
  return [...args, Buffer.from(MARK + changed.map(([name]) => `${name} ${settingOf(name)}`).join(' '))];
}

/** The inverse of `withSettings`. It validates the values, because a client can send such an argument too. */
export function splitSettings(command: readonly string[]): readonly [readonly string[], SearchSettings] {
  const last = command.at(-1)!;
  if (!last.startsWith(MARK)) return [command, DEFAULT_SEARCH_SETTINGS];
  const settings = { ...DEFAULT_SEARCH_SETTINGS };
  for (const args = new Arguments(last.slice(MARK.length).split(' ', 2 * DEFAULTS.length)); args.hasMore;) {
    const name = args.text();
    if (isSearchNumber(name)) settings[name] = args.count(SEARCH_NUMBERS[name].min, SEARCH_NUMBERS[name].max);
    else if (name === 'search-on-oom') settings[name] = parsePolicy(args);
    else settings['search-default-scorer'] = args.oneOf(...SCORER_NAMES);
  }
  return [command.slice(0, -1), settings];
}

function parsePolicy(args: Arguments): SearchSettings['search-on-oom'] {
  const text = args.text();
  return OOM_POLICIES.find(policy => policy === text) ?? args.reject(`Unknown policy ${text}`);
}
