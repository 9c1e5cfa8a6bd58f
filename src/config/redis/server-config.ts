import { sha256Hex } from '../../lib/sha.ts';
import { isLoopback } from '../address.ts';
import { type BindAddress, type Config, ConfigError, type RedisConf } from '../config.ts';
import { type ConfigSources, givenSettings, parseConfig, type Sourced } from '../parse-config.ts';
import { SETTINGS } from '../schema.ts';
import type { Directive } from './directive-syntax.ts';
import { defaultOutputLimits } from './output-limits.ts';
import { SERVER_SETTINGS } from './server-settings.ts';
import type { Translation } from './translation.ts';

/** What the defaults of `coterie server` need from the file system. */
export interface ServerHost {
  /** The absolute path of the redis.conf, if there is one. */
  readonly file?: string | undefined;
  /** See `RedisConf.elsewhere`. */
  readonly elsewhere?: ReadonlySet<string>;
  readonly hasPasswordOption?: boolean;
  /** The absolute form of a path that is relative to `dir`. */
  resolve(path: string): string;
  exists(path: string): boolean;
  /** The name of the node that last used this data directory. */
  storedName(dataDir: string): string | undefined;
  /** Unpredictable text. */
  readonly randomSecret: string;
}

/** Settings by name, as their sources gave them. */
type Given = (name: string) => unknown;

const REDIS_DEFAULTS = { preset: 'redis', bind: '0.0.0.0', 'protected-mode': 'yes' } as const;
const ALL_IPV6: BindAddress = { host: '::', isOptional: true };
const DEFAULT_PORT = 6379;
/** Above it, port + 10000 is not a port. */
const MAX_BASE_PORT = 55_535;

/**
 * Builds the configuration of `coterie server`. Directives override Coterie's environment variables and YAML file, and
 * those override the defaults of Redis.
 */
export function serverConfig(
  translation: Translation,
  sources: Omit<ConfigSources, 'flags'>,
  host: ServerHost,
): Config | ConfigError {
  const { users, tunables } = translation;
  const directives = new Map(translation.settings);
  const set = (name: string, value: string) => directives.set(name, { value, origin: () => name });
  for (const [name, each] of directives)
    if (SETTINGS.get(name)?.isPath) directives.set(name, { ...each, value: host.resolve(String(each.value)) });
  const [primary, ...alsoBind] = byPreference(translation.bind ?? []);
  if (primary !== undefined) set('bind', primary.host);
  else if (translation.bind !== undefined) set('port', 'none');

  const given: Given = name => givenSettings({ ...sources, flags: {}, directives }).get(name);
  reconcileTls(directives, given);
  const defaults = { ...REDIS_DEFAULTS, ...clusterDefaults(translation, given, host) };
  Object.assign(defaults, storageDefaults(translation, given, host, sources.machine.hostname));
  const secrets = {
    requirepass: passwordOf(given) ?? '',
    hasPasswordOption: host.hasPasswordOption === true,
    passwordVariable: passwordOf(name => givenSettings({ ...sources, flags: {} }).get(name)) ?? '',
  };
  // As in Redis, this directive defines the whole user. `requirepass` is still the default of the cluster secret.
  if (users.some(({ args }) => args[0] === 'default')) directives.delete('password');
  const config = parseConfig({ ...sources, flags: {}, directives, program: defaults });
  if (config instanceof ConfigError) return config;
  if (users.length > 0 && config.aclfile !== undefined)
    return new ConfigError([`${users[0]!.origin}: cannot be combined with aclfile; expected the user in that file`]);
  if (config['cluster-secret-optional'] && ['', host.randomSecret].includes(config.clusterSecret))
    return new ConfigError(['cluster-secret-optional: has no effect alone; expected a cluster-secret too']);
  if (translation.bind === undefined && config.bind === '0.0.0.0') alsoBind.push(ALL_IPV6);
  const aclText = users.length === 0 ? undefined : users.map(aclLineOf).join('\n');
  const outputLimits = { ...defaultOutputLimits(config['output-buffer-limit']), ...translation.outputLimits };
  const redisConf: RedisConf = {
    ...secrets,
    acceptsNoNodes: config.clusterSecret === host.randomSecret,
    file: host.file,
    elsewhere: host.elsewhere ?? new Set(),
    values: valuesOf(translation, host),
    alsoBind,
    users: aclText,
    tunables,
  };
  const hasClusterSecret = redisConf.acceptsNoNodes || (given('cluster-secret') ?? '') !== '';
  return { ...config, hasClusterSecret, outputLimits, redisConf };
}

function valuesOf({ files, process: options, values }: Translation, host: ServerHost): Map<string, string> {
  const standard = Object.entries(SERVER_SETTINGS).map(([name, setting]) => [name, setting.standard] as const);
  const given = Object.entries({ ...files, ...options, dir: host.resolve('.') }).map(
    ([name, value]) => [name, typeof value === 'string' ? value : value ? 'yes' : 'no'] as const,
  );
  // Without the directive, `appendfsync` shows how durable the keyspace is.
  return new Map([
    ...standard.filter(([name]) => name !== 'appendfsync'),
    ['enable-protected-configs', 'no'],
    ...given,
    ...values,
  ]);
}

/** The first address is announced and carries the bus, so it should exist, and other machines should reach it. */
function byPreference(addresses: readonly BindAddress[]): BindAddress[] {
  const rank = ({ host, isOptional }: BindAddress) => 2 * Number(isOptional) + Number(isLoopback(host));
  return addresses.toSorted((a, b) => rank(a) - rank(b));
}

/** Redis has separate switches for replication and the cluster bus, and allows certificates that nothing uses. */
function reconcileTls(directives: Map<string, Sourced>, given: Given): void {
  const switches = ['tls-cluster', 'tls-replication'];
  if (switches.some(name => directives.get(name)?.value === 'yes'))
    for (const name of switches) if (directives.get(name)?.value === 'no') directives.delete(name);
  if (![...switches, 'tls-port', 'tls-http'].some(name => isOn(given(name)))) directives.delete('tls-cert-file');
}

function isOn(value: unknown): boolean {
  return value !== undefined && !['no', 'none', 'false', ''].includes(String(value));
}

function isProtected(given: Given): boolean {
  return isOn(given('protected-mode') ?? 'yes');
}

/**
 * A node that joins the cluster can read and write everything, and a Redis configuration knows nothing of the bus port. So
 * the bus is protected like the client port: by the password, or else by not accepting other nodes at all. A node with
 * `join` cannot do the latter, so `io/startup/bus-secret.ts` refuses it if it has no secret.
 */
function clusterDefaults({ users, acceptsNodes }: Translation, given: Given, host: ServerHost): Record<string, string> {
  const password = passwordOf(given);
  const secret = password === undefined ? {} : { 'cluster-secret': password };
  if (isOn(given('join'))) {
    // A list of three or more host names is a list of nodes, unlike a single name that resolves to all of them.
    const listed = String(given('join')).split(',').filter(isOn).length;
    return { ...secret, ...(listed >= 3 && { 'expect-nodes': String(listed) }) };
  }
  const hasUsers = users.length > 0 || given('aclfile') !== undefined;
  const hasOtherGuard = hasUsers || given('port') === 'none' || (password === undefined && isProtected(given));
  if (hasOtherGuard && !acceptsNodes && given('cluster-secret') === undefined)
    return { 'cluster-secret': host.randomSecret, 'bus-bind': '127.0.0.1', 'bus-port': '0' };
  return { ...secret, ...(clientPort(given) > MAX_BASE_PORT && { 'bus-port': '0' }) };
}

function passwordOf(given: Given): string | undefined {
  return given('password')
    ?.toString()
    .replace(/(?<=[^\r\n])[\r\n]+$/, '');
}

/** NaN if there is no TCP port. */
function clientPort(given: Given): number {
  return Number(given('port') === 'none' ? given('tls-port') : (given('port') ?? DEFAULT_PORT));
}

function storageDefaults(
  { files, saves }: Translation,
  given: Given,
  host: ServerHost,
  hostname: string,
): Record<string, string> {
  // Several Redis servers may share a `dir`, each with its own file names.
  const distinct = [files.dbfilename, files.appendfilename].find(name => !/^(dump\.rdb|appendonly\.aof)$/.test(name));
  const standard = host.resolve(distinct === undefined ? 'coterie' : `coterie-${distinct.replace(/\.\w+$/, '')}`);
  // Data that exists is used even if persistence has been turned off since: the files of Redis are older.
  const isPersistent = saves || files.appendonly || host.exists(standard);
  const dataDir = given('data-dir')?.toString() ?? (isPersistent ? standard : undefined);
  const port = clientPort(given);
  const name = port === DEFAULT_PORT || Number.isNaN(port) ? hostname : `${hostname}-${port}`;
  return dataDir === undefined ? { name } : { 'data-dir': dataDir, name: host.storedName(dataDir) ?? name };
}

/** An ACL file has no quoting, so passwords, which may contain spaces, are replaced by their hashes. */
export function aclLineOf({ args: [name, ...rules] }: Directive): string {
  const hashed = (rule: string) => `${rule[0] === '>' ? '#' : '!'}${sha256Hex(Buffer.from(rule.slice(1)))}`;
  return ['user', name, ...rules.map(rule => (/^[<>]/.test(rule) ? hashed(rule) : rule))].join(' ');
}
