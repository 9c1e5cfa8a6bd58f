import type { Command } from 'commander';
import { isLoopback, parseHost, parsePort } from '../config/address.ts';
import { readEnvironment } from '../config/environment.ts';
import { Failure } from '../io/process/failure.ts';
import type { Shell } from '../io/process/shell.ts';
import type { Endpoint } from '../tools/redis-client/endpoint.ts';
import { addTlsOptions, anyTlsOption, readTlsOptions, type TlsOptions } from './tls-options.ts';

/** The options of subcommands that connect to a running node. They follow redis-cli, so `-h` is the host, not help. */
export interface NodeOptions extends TlsOptions {
  readonly host: string;
  readonly port?: string;
  readonly user?: string;
  readonly password?: string;
  readonly tls?: true;
}

export function addNodeOptions(command: Command): Command {
  command
    .helpOption('--help', 'display help for command')
    .option('-h, --host <host>', 'the node to connect to', '127.0.0.1')
    .option('-p, --port <port>', 'its client port (default: COTERIE_PORT or 6379; with TLS, COTERIE_TLS_PORT first)')
    .option('--user <name>', 'the user to log in as')
    .option('-a, --password <text>', 'the password (default: COTERIE_PASSWORD)')
    .option('--tls', 'connect with TLS');
  return addTlsOptions(command, '--', "the node's");
}

/** The node's address and password, from the options and the environment. @throws Failure with status 2 */
export function nodeOf(given: NodeOptions, env: Shell['env']): Endpoint {
  const settings = readEnvironment(env);
  const options = isForOwnTlsNode(given, settings) ? { ...given, ...ownTlsOptions(settings) } : given;
  const { host, user } = options;
  const tlsPort = options.tls && settings.get('COTERIE_TLS_PORT');
  const portText = options.port ?? tlsPort ?? settings.get('COTERIE_PORT') ?? '6379';
  const port = parsePort(portText);
  if (!port)
    throw new Failure(2, `--port: ${JSON.stringify(portText)} is not allowed; expected a port from 1 to 65535`);
  if (parseHost(host) === undefined)
    throw new Failure(2, `--host: ${JSON.stringify(host)} is not allowed; expected an IP address or a host name`);
  const unused = options.tls ? undefined : anyTlsOption(options);
  if (unused !== undefined) throw new Failure(2, `--${unused}: has no effect alone; expected --tls too`);
  const tls = options.tls && readTlsOptions(options, '--', settings.get('COTERIE_TLS_KEY_FILE_PASS'));
  const password = options.password ?? settings.get('COTERIE_PASSWORD') ?? '';
  return { host, port, tls, user, password };
}

type Variables = ReadonlyMap<string, string>;

/** Whether the command runs without options next to a TLS-only node, as a container's health check does. */
function isForOwnTlsNode(options: NodeOptions, settings: Variables): boolean {
  const hasNoOptions = options.port === undefined && !options.tls && anyTlsOption(options) === undefined;
  return hasNoOptions && isLoopback(options.host) && settings.get('COTERIE_PORT') === 'none';
}

/** Presents the node's own certificate, and skips verification: a certificate is rarely issued for 127.0.0.1. */
function ownTlsOptions(settings: Variables): TlsOptions & { readonly tls: true } {
  const needsClientCert = ['yes', 'true'].includes(settings.get('COTERIE_TLS_AUTH_CLIENTS') ?? 'yes');
  const pair = { cert: settings.get('COTERIE_TLS_CERT_FILE'), key: settings.get('COTERIE_TLS_KEY_FILE') };
  return { tls: true, insecure: true, ...(needsClientCert && pair) };
}
