import { formatAddress } from '../lib/ports/outbox.ts';
import type { Config } from './config.ts';
import { keyspaceSettingsOf } from './keyspace-settings.ts';
import { UNSUPPORTED } from './redis/directives.ts';
import { defaultOutputLimits, formatOutputLimits } from './redis/output-limits.ts';
import { configSchema, REDIS_NAMES, SETTINGS, type SettingName, type Settings } from './schema.ts';

export interface OpenPorts {
  readonly plain: { readonly port: number } | undefined;
  readonly tls: { readonly port: number } | undefined;
  readonly replicaPorts?: readonly number[];
  readonly sentinel?: { readonly port: number } | undefined;
}

/**
 * The configuration as `CONFIG GET` shows it: every setting of the schema except secrets, and the Redis settings that
 * clients query. Durations are in milliseconds and sizes in bytes. Unset values and Redis's secrets are empty, and
 * a closed port is 0.
 */
export function configGet(config: Config, ports: OpenPorts): ReadonlyMap<string, string> {
  const values: Record<string, unknown> = { ...config, ...effectiveValues(config, ports) };
  const names = Object.keys(configSchema.shape).filter(name => !SETTINGS.get(name)?.secret);
  const own = names.map(name => [name, values[name]] as const);
  const ofRedis = [
    ...Array.from(REDIS_NAMES, ([alias, { name }]) => [alias, SETTINGS.get(name)!.secret ? '' : values[name]] as const),
    ...Object.entries(redisValues(config)),
    ...UNSUPPORTED.flatMap(({ names, shown }) =>
      shown === undefined ? [] : names.map(name => [name, shown] as const),
    ),
    ...(config.redisConf?.values ?? []),
  ];
  return new Map([...own, ...keyspaceSettingsOf(config), ...ofRedis].map(([name, value]) => [name, format(value)]));
}

function format(value: unknown): string {
  return typeof value === 'boolean' ? (value ? 'yes' : 'no') : String(value ?? '');
}

/** The settings that are not shown as they were given: derived defaults, and lists. */
function effectiveValues(config: Config, ports: OpenPorts): { [Name in SettingName]?: Settings[Name] | string } {
  const { tls, http } = config;
  return {
    port: ports.plain?.port ?? 0,
    'bus-bind': config.busBind,
    'bus-port': config.busPort,
    'announce-host': config.announceHost,
    'announce-port': config.announcePort || (ports.tls ?? ports.plain)?.port,
    'announce-bus-host': config.announceBusHost,
    'announce-bus-port': config.announceBusPort,
    'http-port': http?.port ?? 0,
    'http-bind': http?.host,
    'sentinel-port': ports.sentinel?.port ?? 0,
    'replica-ports': ports.replicaPorts?.join() || 'none',
    'tls-port': ports.tls?.port ?? 0,
    'tls-cert-file': tls?.files['tls-cert-file'],
    'tls-key-file': tls?.files['tls-key-file'],
    'tls-ca-cert-file': tls?.files['tls-ca-cert-file'],
    'tls-auth-clients': tls?.authClients ?? 'yes',
    'tls-cluster': tls?.cluster ?? 'no',
    'tls-replication': tls?.cluster ?? 'no',
    'tls-protocols': tls?.protocols ?? '',
    'tls-ciphers': tls?.ciphers,
    'tls-ciphersuites': tls?.ciphersuites,
    join: config.join.map(formatAddress).join(),
    'expect-nodes': config.expectNodes,
    'conflict-journal-bytes': config.conflictJournalBytes,
    keyspaces: config.keyspaces.map(({ db, name, policy }) => `${db}:${name}:${policy}`).join(),
  };
}

/** Settings under Redis's names and in Redis's units. */
function redisValues(config: Config): Record<string, unknown> {
  return {
    databases: Math.max(...config.keyspaces.map(({ lastDb }) => lastDb)) + 1,
    'shutdown-timeout': Math.ceil(config['shutdown-timeout'] / 1000),
    appendonly: config['data-dir'] !== undefined,
    appendfsync: syncsEveryWrite(config) ? 'always' : 'everysec',
    save: '',
    dir: config['data-dir'],
    loglevel: { info: 'notice', warn: 'warning', error: 'warning', silent: 'nothing' }[config['log-level']],
    'client-output-buffer-limit': formatOutputLimits(
      config.outputLimits ?? defaultOutputLimits(config['output-buffer-limit']),
    ),
  };
}

/** Whether the node is at least as durable as Redis with any `save` and `appendfsync`. */
export function syncsEveryWrite({ keyspaces }: Config): boolean {
  return keyspaces.every(({ durability }) => durability === 'sync');
}
