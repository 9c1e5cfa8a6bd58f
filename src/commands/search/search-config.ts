import { SINCE } from '../../protocol/redis/log-version.ts';
import { isSearchNumber, OOM_POLICIES, SEARCH_NUMBERS } from '../../protocol/redis/search-settings.ts';
import { REDIS_TUNING } from '../../protocol/redis/tuning-settings.ts';
import { ADMIN_DEFAULTS, type Command, type ConnectionCommand } from '../core/command.ts';
import { container, helpCommand, helpLines } from '../core/container.ts';
import type { CommandContext } from '../core/context.ts';
import { type ConfigPorts, settingsOf } from '../core/redis-tunables.ts';
import { changeSettings } from '../server/config-set.ts';
import { parseName } from '../syntax/arguments.ts';
import { wrongArity } from '../syntax/errors.ts';
import { SimpleString, writeData } from '../syntax/reply-map.ts';

const PREFIX = 'search-';

/** The options whose names do not follow from those of their settings. */
const IRREGULAR: Readonly<Record<string, readonly string[]>> = {
  'search-ext-load': ['EXTLOAD'],
  'search-fork-gc-sleep-before-exit': ['FORKGC_SLEEP_BEFORE_EXIT'],
  'search-friso-ini': ['FRISOINI'],
  'search-gc-scan-size': ['GCSCANSIZE'],
  'search-io-threads': ['SEARCH_IO_THREADS'],
  'search-max-aggregate-results': ['MAXAGGREGATERESULTS'],
  'search-max-doctablesize': ['MAXDOCTABLESIZE'],
  'search-max-prefix-expansions': ['MAXEXPANSIONS', 'MAXPREFIXEXPANSIONS'],
  'search-max-search-results': ['MAXSEARCHRESULTS'],
  'search-min-prefix': ['MINPREFIX'],
  'search-min-stem-len': ['MINSTEMLEN'],
  'search-no-gc': ['NOGC'],
  'search-threads': ['SEARCH_THREADS'],
  'search-workers-priority-bias-threshold': ['WORKERS_PRIORITY_BIAS_THRESHOLD', 'PRIVILEGED_THREADS_NUM'],
};

/** Redis's obsolete options with their defaults. They have no setting, and cannot be changed. */
const OBSOLETE: Readonly<Record<string, string>> = {
  FORK_GC_CLEAN_NUMERIC_EMPTY_NODES: 'yes',
  _FORK_GC_CLEAN_NUMERIC_EMPTY_NODES: 'yes',
  GC_POLICY: 'fork',
  MT_MODE: 'MT_MODE_OFF',
  OSS_GLOBAL_PASSWORD: '',
  UPGRADE_INDEX: '',
  WORKER_THREADS: '0',
};

const POLICIES: Readonly<Record<string, readonly string[]>> = {
  ON_OOM: OOM_POLICIES,
  ON_TIMEOUT: ['fail', 'return', 'return-strict'],
};
const [MIN_DELAY, MAX_DELAY] = ['_MIN_TRIM_DELAY_MS', '_MAX_TRIM_DELAY_MS'];

const RESULT_LIMIT = /^search-max-\w+-results$/;
const UNLIMITED = String(2 ** 31);

interface Option {
  readonly name: string;
  /** Empty for an obsolete option. */
  readonly setting: string;
  /** As in `CONFIG GET`. */
  readonly value: string;
}

function optionsOf(server: ConfigPorts): readonly Option[] {
  return [...settingsOf(server)]
    .filter(([setting]) => setting.startsWith(PREFIX))
    .flatMap(([setting, value]) => {
      const names = IRREGULAR[setting] ?? [setting.slice(PREFIX.length).replaceAll('-', '_').toUpperCase()];
      return names.map(name => ({ name, setting, value }));
    })
    .concat(Object.entries(OBSOLETE).map(([name, value]) => ({ name, setting: '', value })));
}

function shownValue({ setting, value }: Option): string {
  if (RESULT_LIMIT.test(setting) && value === UNLIMITED) return 'unlimited';
  return value.replace(/^yes$/, 'true').replace(/^no$/, 'false');
}

function valueOfSetting({ setting }: Option, text: string): string {
  if (RESULT_LIMIT.test(setting) && /^-\d+$/.test(text)) return UNLIMITED;
  return text.replace(/^true$/i, 'yes').replace(/^false$/i, 'no');
}

function problemOfNumber({ name, setting }: Option, text: string): string | undefined {
  const range = isSearchNumber(setting) ? SEARCH_NUMBERS[setting] : REDIS_TUNING.get(setting)?.range;
  if (range === undefined) return undefined;
  if (!/^-?\d+$/.test(text)) return 'Could not convert argument to expected type';
  const { min, max } = range;
  if (Number(text) >= min && Number(text) <= max) return undefined;
  return `Value is outside acceptable bounds: ${name} must be between ${min} and ${max} inclusive`;
}

function problemOfDelay({ name }: Option, text: string, all: readonly Option[]): string | undefined {
  const [min, max] = [MIN_DELAY, MAX_DELAY].map(delay => Number(all.find(each => each.name === delay)!.value));
  if (name === MIN_DELAY && Number(text) >= max!) return `${name} (${text}) must be less than ${MAX_DELAY} (${max})`;
  if (name === MAX_DELAY && Number(text) <= min!) return `${name} (${text}) must be greater than ${MIN_DELAY} (${min})`;
  return undefined;
}

function problemOfPolicy({ name }: Option, text: string): string | undefined {
  return POLICIES[name]?.includes(text.toLowerCase()) === false ? `Invalid ${name} value` : undefined;
}

function descriptionOf({ setting }: Option): string {
  if (setting === '') return 'Obsolete, and without effect';
  return `The setting ${setting}${REDIS_TUNING.has(setting) ? ', which changes nothing here' : ''}`;
}

function writeOptions({ args, reply, server }: CommandContext<ConfigPorts>, isDescribed: boolean): void {
  const wanted = parseName(args[2]!).toUpperCase();
  const entries = optionsOf(server)
    .filter(({ name }) => wanted === '*' || name === wanted)
    .map(option => {
      const value = option.value === '' ? null : shownValue(option);
      const described = { Description: descriptionOf(option), Value: value };
      const help = reply.protocol === 3 ? [described] : Object.entries(described).flat();
      return [new SimpleString(option.name), ...(isDescribed ? help : [value])];
    });
  if (reply.protocol === 2) return writeData(reply, entries);
  reply.map(entries.length);
  for (const each of entries.flat()) writeData(reply, each);
}

const FACTS = { group: 'search', since: '8.0.0', logVersion: SINCE.search88 } as const;
const DEFAULTS = { ...ADMIN_DEFAULTS, ...FACTS, categories: [], complexity: 'O(1)' } as const;

const GET: ConnectionCommand<ConfigPorts> = {
  ...DEFAULTS,
  name: 'get',
  usage: 'option',
  summary: 'Show one search setting, or all with *',
  run: context => writeOptions(context, false),
};

const SET: ConnectionCommand<ConfigPorts> = {
  ...DEFAULTS,
  name: 'set',
  usage: 'option [value]',
  summary: 'Change a search setting',
  run({ args, reply, server, connection }) {
    const wanted = parseName(args[2]!).toUpperCase();
    const all = optionsOf(server);
    const option = all.find(({ name }) => name === wanted);
    if (option === undefined) return reply.error('SEARCH_OPTION_INVALID Invalid option');
    if (option.setting === '' || REDIS_TUNING.get(option.setting)?.isImmutable)
      return reply.error('SEARCH_OPTION_BAD Not modifiable at runtime');
    if (args.length !== 4) return reply.error(wrongArity('ft.config|set'));
    const value = valueOfSetting(option, parseName(args[3]!));
    const problem =
      problemOfNumber(option, value) ?? problemOfDelay(option, value, all) ?? problemOfPolicy(option, value);
    if (problem !== undefined) return reply.error(`SEARCH_PARSE_ARGS ${problem}`);
    const call = ['config', 'set', option.setting, value];
    changeSettings({ args: call.map(each => Buffer.from(each, 'latin1')), reply, server, connection });
  },
};

const USAGE = helpCommand('ft.config', 'search', helpLines([GET, SET]));

const HELP: ConnectionCommand<ConfigPorts> = {
  ...DEFAULTS,
  name: 'help',
  usage: '[option]',
  summary: 'List the subcommands, or show the setting that an option stands for',
  run: context => (context.args.length === 2 ? USAGE.run(context) : writeOptions(context, true)),
};

/** The `search-*` settings under their names from before Redis 8. */
export const FT_CONFIG: Command = {
  ...container({ ...FACTS, name: 'ft.config', summary: 'Read and change the settings of search' }, []),
  subcommands: [GET, SET, HELP],
};
