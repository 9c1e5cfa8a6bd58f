import type { Config } from '../config/config.ts';
import type { ClientAddresses } from './client/client-server.ts';

/**
 * The configuration as `CONFIG GET` shows it: under Redis's name where Redis has the setting, and without secrets. A
 * port that is not open is 0, as in Redis.
 */
export function settingsShown(config: Config, clients: ClientAddresses): ReadonlyMap<string, string> {
  const { tls } = config;
  const databases = Math.max(...config.keyspaces.map(keyspace => keyspace.db)) + 1;
  return new Map(
    Object.entries({
      port: clients.plain?.port ?? 0,
      bind: config.bind,
      databases,
      maxclients: config.maxClients,
      maxmemory: config.maxMemoryBytes,
      'maxmemory-policy': 'noeviction',
      'proto-max-bulk-len': config.protoMaxBulkLenBytes,
      'shutdown-timeout': Math.ceil(config.shutdownTimeoutMs / 1000),
      timeout: 0,
      'tcp-keepalive': 300,
      'cluster-enabled': 'yes',
      appendonly: config.dataDir === undefined ? 'no' : 'yes',
      save: '',
      requirepass: '',
      aclfile: config.aclFile ?? '',
      dir: config.dataDir ?? '',
      'http-port': config.http?.port ?? 0,
      'tls-port': clients.tls?.port ?? 0,
      'tls-cert-file': tls?.files['tls-cert-file'] ?? '',
      'tls-key-file': tls?.files['tls-key-file'] ?? '',
      'tls-key-file-pass': '',
      'tls-ca-cert-file': tls?.files['tls-ca-cert-file'] ?? '',
      'tls-auth-clients': tls?.authClients ?? 'yes',
      'tls-cluster': tls?.cluster ?? 'no',
      'tls-replication': tls?.cluster ?? 'no',
      'tls-http': tls?.http ? 'yes' : 'no',
      'tls-protocols': tls?.protocols ?? '',
      'tls-ciphers': tls?.ciphers ?? '',
      'tls-ciphersuites': tls?.ciphersuites ?? '',
      name: config.name,
      zone: config.zone,
      weight: config.weight,
      'bus-bind': config.busBind,
      'bus-port': config.busPort,
      'announce-host': config.announceHost,
      'expect-nodes': config.expectNodes,
      'request-timeout': config.requestTimeoutMs,
      'session-timeout': config.sessionTimeoutMs,
      'default-keyspace': config.defaultKeyspace,
      routing: config.routing,
      'output-buffer-limit': config.outputBufferLimitBytes,
      'query-buffer-limit': config.queryBufferLimitBytes,
      'pending-limit': config.pendingLimit,
      'redelivery-window': config.redeliveryWindowMs,
      'repair-rate': config.repairRate,
      'transfer-rate': config.transferRate,
      'log-level': config.logLevel,
      loglevel: { info: 'notice', warn: 'warning', error: 'warning', silent: 'nothing' }[config.logLevel],
    }).map(([name, value]) => [name, String(value)]),
  );
}
