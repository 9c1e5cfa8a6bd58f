import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { NODE_ENVIRONMENT, NODE_FLAGS } from '../../src/io/process/process-tuning.ts';
import { isReady, listNodes } from '../../src/tools/redis-client/node-list.ts';
import { freePorts } from '../../test/support/free-ports.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { Contestant, command } from './contestant.ts';
import { ServerProcess } from './server-process.ts';

const MAIN = fileURLToPath(new URL('../../src/main.ts', import.meta.url));
const PLAIN = fileURLToPath(new URL('../plain-server.ts', import.meta.url));
const REQUEST_TIMEOUT_MS = 2000;

Object.assign(process.env, { ...NODE_ENVIRONMENT, ...process.env });

/** Overrides for a benchmark cluster. */
export interface Variant {
  /** The program that runs the nodes instead of Node.js, such as Bun. */
  readonly runtime?: string | undefined;
  /** The executable `coterie`, instead of the sources of this checkout. */
  readonly program?: string;
  /** More flags for the node with this client port. */
  flags?(port: number): readonly string[];
  /** The port at which the others reach a node's bus, if that is a proxy's. */
  announceBus?(busPort: number, index: number): Promise<number>;
}

/**
 * Starts a cluster with the sources of this checkout, and waits until every node sees all nodes alive.
 *
 * @param nodeArgs for Node.js itself, for example for its profiler.
 * @param durability of the keyspaces. Unless it is `none`, each node has a temporary data directory.
 */
export async function startCoterie(
  nodes: number,
  nodeArgs: readonly string[] = [],
  durability: 'none' | 'batched' | 'sync' = 'none',
  variant: Variant = {},
): Promise<Contestant> {
  const directory = durability === 'none' ? undefined : temporaryDirectory();
  const ports = await freePorts(2 * nodes);
  const busPorts = ports.slice(nodes);
  const announced = await Promise.all(busPorts.map(variant.announceBus ?? (async port => port)));
  const servers = busPorts.map((busPort, index) => {
    const name = `n${index + 1}`;
    const flags = ['--name', name, '--port', String(ports[index]), '--bus-port', String(busPort)];
    if (nodes > 1) {
      flags.push('--announce-bus-port', String(announced[index]));
      flags.push('--join', announced.map(port => `127.0.0.1:${port}`).join(','), '--expect-nodes', String(nodes));
    }
    if (directory !== undefined) flags.push(...diskFlags(directory, name, durability));
    flags.push(...(variant.flags?.(ports[index]!) ?? []), '--log-format', 'json');
    const args = [
      ...(variant.runtime === undefined ? NODE_FLAGS : []),
      ...nodeArgs,
      variant.program ?? MAIN,
      'start',
      ...flags,
    ];
    return new ServerProcess(`coterie ${name}`, ports[index]!, variant.runtime ?? process.execPath, args);
  });
  await untilFormed(servers);
  return new Contestant('coterie', servers);
}

/** Waits until every node sees all nodes alive. */
export async function untilFormed(servers: readonly ServerProcess[]): Promise<void> {
  for (const server of servers) {
    await server.untilReady(async () => {
      const entries = await listNodes(
        { host: '127.0.0.1', port: server.port, password: server.password },
        REQUEST_TIMEOUT_MS,
      );
      return entries.length === servers.length && entries.every(isReady);
    });
  }
}

function diskFlags(directory: string, name: string, durability: string): readonly string[] {
  const config = join(directory, 'coterie.yaml');
  const keyspaces = [
    `{ db: 0, name: eventual, policy: eventual, durability: ${durability} }`,
    `{ db: 1, name: quorum, policy: quorum, durability: ${durability} }`,
    `{ db: 3, name: strong, policy: strong }`,
  ];
  writeFileSync(config, `keyspaces: [${keyspaces.join(', ')}]\n`);
  return ['--config', config, '--data-dir', join(directory, name)];
}

/** Starts a single node, and does not wait until it responds. @param nodeArgs for Node.js itself. */
export function startNode(
  port: number,
  busPort: number,
  flags: readonly string[],
  nodeArgs: readonly string[] = [],
): ServerProcess {
  const own = ['--port', String(port), '--bus-port', String(busPort), ...flags, '--log-format', 'json'];
  return new ServerProcess('coterie', port, process.execPath, [...NODE_FLAGS, ...nodeArgs, MAIN, 'start', ...own]);
}

/** Starts a node that joins the cluster, without waiting for the join. */
export async function addCoterie(cluster: Contestant, flags: readonly string[]): Promise<ServerProcess> {
  const [port, busPort] = await freePorts(2);
  const nodes = await listNodes({ host: '127.0.0.1', port: cluster.port }, REQUEST_TIMEOUT_MS);
  const seeds = nodes.map(node => node.get('bus')).join(',');
  const name = `n${cluster.servers.length + 1}`;
  const own = ['--name', name, '--port', String(port), '--bus-port', String(busPort), '--join', seeds, ...flags];
  const args = [...NODE_FLAGS, MAIN, 'start', ...own, '--log-format', 'json'];
  return new ServerProcess(`coterie ${name}`, port!, process.execPath, args);
}

/**
 * Starts the plain server, which shows the cost of Node.js and the parser.
 *
 * @param appendfsync see `startRedis`.
 */
export async function startPlain(appendfsync?: 'always' | 'everysec'): Promise<Contestant> {
  const [port] = await freePorts(1);
  const file = appendfsync === undefined ? [] : [join(temporaryDirectory(), 'appended'), appendfsync];
  const server = new ServerProcess('plain server', port!, process.execPath, [PLAIN, String(port), ...file]);
  await server.printed(/^listening$/m);
  return new Contestant('plain', [server]);
}

/** Waits for the strong keyspace to have a leader, and returns it. */
export async function leaderOf({ servers }: Contestant): Promise<ServerProcess> {
  let leader: ServerProcess | undefined;
  await servers[0]!.untilReady(async () => {
    const name = await groupField(servers[0]!, 'leader');
    leader = servers.find(server => server.name === `coterie ${name}`);
    return leader !== undefined;
  });
  return leader!;
}

/** A field of the first Raft group in `COTERIE GROUPS`. */
export async function groupField(server: ServerProcess, name: 'leader' | 'term'): Promise<string> {
  const [group] = (await command(server, 'COTERIE', 'GROUPS')) as unknown[][];
  return String(group![group!.findIndex(field => String(field) === name) + 1]);
}
