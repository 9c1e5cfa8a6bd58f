import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { isLoopback } from '../../config/address.ts';
import type { Config } from '../../config/config.ts';
import type { Log } from '../../lib/ports/log.ts';
import { AclFileError } from '../config/system-acl-file.ts';
import { requireXxhashAddon } from '../package/xxhash-addon.ts';
import { memoryLimitBytes, setMemoryLimit } from '../process/memory-limit.ts';
import { Certificates } from '../tls/certificates.ts';
import { busSecretOf, configuredUsers } from './bus-secret.ts';
import { DataDir } from './data-dir.ts';
import { warnOfMemoryLimit } from './memory-warning.ts';
import { fitToOpenFiles } from './open-files.ts';
import type { RedisFilePorts, RunningNode } from './run-node.ts';

/** The part of `shutdown-timeout` that is reserved for the exit itself. */
const EXIT_GRACE_MS = 250;
const POLL_MS = 20;

/**
 * Runs a node with its data directory.
 *
 * @throws Failure, DataDirError, TlsError, AclFileError or MissingAddonError if the operator has to act, and the system error if
 * a port is taken.
 */
export async function openNode(requested: Config, log: Log, redisFiles?: RedisFilePorts): Promise<RunningNode> {
  requireXxhashAddon();
  setMemoryLimit(requested['memory-limit']);
  const config = fitToOpenFiles(await withBusSecret(requested), log);
  const certificates = config.tls && new Certificates(config.tls, log);
  const users = await configuredUsers(config);
  if (typeof users === 'string') throw new AclFileError(`aclfile ${Buffer.from(users, 'latin1')}`);
  warnOfSecrets(config, users.get('default')?.admits([]) === false, log);
  warnOfPlainPorts(config, log);
  warnOfEphemeralName(config, log);
  warnOfMemoryLimit(config, memoryLimitBytes(), log);
  const dataDir = config['data-dir'] === undefined ? undefined : new DataDir(config['data-dir']);
  // Loaded while the disk is being opened.
  const { RunningNode } = await import('./run-node.ts');
  return new RunningNode(config, log, dataDir, certificates).start(redisFiles);
}

async function withBusSecret(config: Config): Promise<Config> {
  const clusterSecret = await busSecretOf(config);
  if (clusterSecret !== undefined) return { ...config, clusterSecret };
  return { ...config, clusterSecret: randomUUID(), hasClusterSecret: true, isBusClosed: true };
}

/**
 * Stops a node, which may still be starting. With `leave-on-shutdown` it first hands off its data and leaves the
 * cluster. Resolves when the commands in flight have finished or timed out.
 */
export async function stopNode(started: Promise<RunningNode>, config: Config, log: Log): Promise<void> {
  await leave(started, config, log);
  await drain(started, config, log);
}

async function leave(started: Promise<RunningNode>, config: Config, log: Log): Promise<void> {
  if (!config['leave-on-shutdown']) return;
  log.info('leaving the cluster');
  const begun = started.catch((error: unknown) => String(error));
  const timeIsUp = sleep(config['leave-timeout'], 'the node has not started yet', { ref: false });
  const node = await Promise.race([begun, timeIsUp]);
  const problem = typeof node === 'string' ? node : await node.leave();
  if (problem !== undefined) log.warn('stopping without having left the cluster', { reason: problem });
}

async function drain(started: Promise<RunningNode>, config: Config, log: Log): Promise<void> {
  const timeIsUp = Promise.withResolvers<string>();
  const boundMs = Math.max(0, config['shutdown-timeout'] - EXIT_GRACE_MS);
  const startTimer = () =>
    setTimeout(timeIsUp.resolve, boundMs, 'stopped before all commands in progress were finished');
  let timer = startTimer();
  /** As in Redis, a last save that is requested, or is the only copy, takes as long as it needs. So does a repair. */
  const save = async ({ core: { saves, storage } }: RunningNode): Promise<void> => {
    if (saves === undefined && !storage?.isRepairing) return;
    clearTimeout(timer);
    if (saves !== undefined) await new Promise<void>(resolve => saves.close(boundMs / 2, resolve));
    // When all nodes stop at once, their last saves need each other's shards.
    const untilMs = performance.now() + boundMs / 2;
    while ((saves?.hasRemoteReaders && performance.now() < untilMs) || storage?.isRepairing) await sleep(POLL_MS);
    timer = startTimer();
  };
  const drained = started
    .then(node => {
      const draining = node.drain(() => save(node));
      // The synchronous part of that call does not count against the timeout.
      timer.refresh();
      return draining;
    })
    .then(
      () => undefined,
      (error: unknown) => `stopped after an error: ${error}`,
    );
  const problem = await Promise.race([drained, timeIsUp.promise]);
  clearTimeout(timer);
  if (problem === undefined) log.info('stopped');
  else log.warn(problem, { afterMs: config['shutdown-timeout'] });
}

/**
 * Warns of risky but possibly intended settings: unauthenticated ports, and a secret that may differ from other nodes'.
 */
function warnOfSecrets(config: Config, isLockedByFile: boolean, log: Log): void {
  const hasOpenPort = config.port !== undefined || (config.tlsPort !== undefined && config.tls?.authClients !== 'yes');
  if (
    !isLoopback(config.bind) &&
    config.password === '' &&
    !isLockedByFile &&
    hasOpenPort &&
    !config['protected-mode']
  ) {
    log.warn('clients on other machines need no password; set COTERIE_PASSWORD', { bind: config.bind });
  }
  if (!isLoopback(config.busBind) && config.clusterSecret === '') {
    const who = config.tls?.cluster === 'yes' ? 'any machine with a certificate' : 'any machine';
    log.warn(`${who} may join the cluster as a node; set COTERIE_CLUSTER_SECRET`, { busBind: config.busBind });
  }
  if (config['cluster-secret-optional'])
    log.warn(
      'any machine may join the cluster as a node; remove cluster-secret-optional once all nodes have been restarted with it',
    );
  if (/[\r\n]$/.test(config.clusterSecret)) {
    log.warn(
      'the cluster secret ends in a line break; nodes whose secret has none cannot join: write it with printf, not echo',
    );
  }
}

/** An operator who has set up TLS may believe that everything is encrypted. */
function warnOfPlainPorts({ bind, port, tlsPort, busBind, tls }: Config, log: Log): void {
  if (tls === undefined) return;
  if (!isLoopback(bind) && port !== undefined && tlsPort !== undefined)
    log.warn('clients may also connect without TLS; to prevent that, set port: none', { port });
  if (!isLoopback(busBind) && tls.cluster !== 'yes')
    log.warn('other nodes may connect without TLS; to prevent that, set tls-cluster: yes', { tlsCluster: tls.cluster });
}

/** Docker names a container after its id, unless told otherwise. */
const CONTAINER_ID = /^[0-9a-f]{12}$/;

/** A data directory is bound to its node name, and the next container will have a different host name. */
function warnOfEphemeralName({ name, 'data-dir': dataDir, redisConf }: Config, log: Log): void {
  // `coterie server` records the name in the data directory.
  if (dataDir === undefined || redisConf !== undefined || name !== hostname() || !CONTAINER_ID.test(name)) return;
  log.warn(
    'this node has the name of its container, and a new container could not use its data; set COTERIE_NAME to a stable name',
  );
}
