import { TABLE } from '../../src/commands/execution/command-lookup.ts';
import { SCENARIOS } from './scenarios.ts';

/** The commands without a case, by the reason. The name of a container stands for its subcommands without one. */
const EXEMPT: Readonly<Record<string, string>> = {
  "It touches one number, or a key's header": `incr decr incrby decrby incrbyfloat increx strlen getbit type object dbsize
    expire expireat expiretime pexpire pexpireat pexpiretime persist ttl pttl llen hlen scard zcard xlen xsetid
    bf.card bf.debug bf.info`,
  'It finds or changes one element, which is among its arguments': `hexists hstrlen hincrby hincrbyfloat sismember smove
    zscore zrank zrevrank zcount zlexcount geodist xgroup|create xgroup|createconsumer xgroup|setid xidmprecord`,
  'It transfers a filter in chunks, without a copy of the rest': 'bf.scandump bf.loadchunk',
  'It shares its code and its limits with a command that has a case':
    'evalsha evalsha_ro ft._replay ft.cursor ft.drop ft.hybrid sync',
  'It reads or changes the state of connections': `asking auth client hello quit reset readonly readwrite discard unwatch
    monitor replconf wait waitaof pubsub|channels pubsub|numpat pubsub|shardchannels`,
  'It depends on the configuration, the members or bounded statistics, and not on the data': `acl command config debug
    hotkeys info lastsave latency lolwut memory module role shutdown slowlog time sentinel function|kill function|stats
    script|kill ft._list ft.config ft.info ft.aliasadd ft.aliasdel ft.aliasupdate`,
  'It administers a cluster, and reads data only in pages': 'cluster coterie failover',
};

/** The commands that have neither a case nor a reason, and the exempt names that are no command. */
export function uncoveredCommands(): readonly string[] {
  const exempt = Object.values(EXEMPT).flatMap(names => names.split(/\s+/));
  const tried = SCENARIOS.flatMap(({ cases }) => cases.flatMap(each => each.commands(1))).map(
    args => TABLE.lookupCall(args.map(argument => Buffer.from(argument)))!.fullName,
  );
  const uncovered = TABLE.withSubcommands
    .filter(({ name, subcommands }) => subcommands === undefined && name !== 'help')
    .map(({ fullName }) => fullName)
    .filter(name => !tried.includes(name) && !exempt.includes(name) && !exempt.includes(name.split('|')[0]!));
  return [...uncovered, ...exempt.filter(name => TABLE.lookupFullName(Buffer.from(name)) === undefined)];
}
