import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseName } from '../core/arguments.ts';
import { ADMIN_DEFAULTS, type Command, type ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import { changeSettings } from '../server/config-set.ts';
import { type ConfigPorts, settingsOf } from '../server/redis-tunables.ts';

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
};

const RESULT_LIMIT = /^search-max-\w+-results$/;
const UNLIMITED = String(2 ** 31);

interface Option {
  readonly name: string;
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
    });
}

function shownValue({ setting, value }: Option): string {
  if (RESULT_LIMIT.test(setting) && value === UNLIMITED) return 'unlimited';
  return value.replace(/^yes$/, 'true').replace(/^no$/, 'false');
}

function valueOfSetting({ setting }: Option, text: string): string {
  if (RESULT_LIMIT.test(setting) && /^-\d+$/.test(text)) return UNLIMITED;
  return text.replace(/^true$/i, 'yes').replace(/^false$/i, 'no');
}

const FACTS = { group: 'search', since: '8.0.0', logVersion: SINCE.search88 } as const;
const DEFAULTS = { ...ADMIN_DEFAULTS, ...FACTS, categories: [], complexity: 'O(1)' } as const;

const GET: ConnectionCommand<ConfigPorts> = {
  ...DEFAULTS,
  name: 'get',
  usage: 'option',
  arity: 3,
  summary: 'Show one search setting, or all with *',
  run({ args, reply, server }) {
    const wanted = parseName(args[2]!).toUpperCase();
    const options = optionsOf(server).filter(({ name }) => wanted === '*' || name === wanted);
    if (reply.protocol === 3) reply.map(options.length);
    else reply.array(options.length);
    for (const option of options) {
      if (reply.protocol === 2) reply.array(2);
      reply.simple(option.name);
      if (option.value === '') reply.nullBulk();
      else reply.bulk(Buffer.from(shownValue(option)));
    }
  },
};

const SET: ConnectionCommand<ConfigPorts> = {
  ...DEFAULTS,
  name: 'set',
  usage: 'option value',
  arity: 4,
  summary: 'Change a search setting',
  run({ args, reply, server, connection }) {
    const wanted = parseName(args[2]!).toUpperCase();
    const option = optionsOf(server).find(({ name }) => name === wanted);
    if (option === undefined) return reply.error('Invalid option');
    const call = ['config', 'set', option.setting, valueOfSetting(option, parseName(args[3]!))];
    changeSettings({ args: call.map(each => Buffer.from(each, 'latin1')), reply, server, connection });
  },
};

/** The `search-*` settings under their names from before Redis 8. */
export const FT_CONFIG: Command = container(
  { ...FACTS, name: 'ft.config', summary: 'Read and change the settings of search' },
  [GET, SET],
);
