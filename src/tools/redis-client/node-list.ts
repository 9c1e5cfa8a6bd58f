import { isIP } from 'node:net';
import { parseAddress } from '../../config/address.ts';
import { Failure } from '../../io/process/failure.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import type { Endpoint } from './endpoint.ts';
import { callNode, type Reply, TIMEOUT_MS } from './resp-client.ts';

const DISCOVERY_TIMEOUT_MS = 5_000;

/** The fields of a node in the reply to `COTERIE NODES`, as text: `name`, `status`, `client` and so on. */
export type NodeEntry = ReadonlyMap<string, string>;

/** Queries a node for the members of its cluster. @throws an Error with the reason if there is no valid reply. */
export async function listNodes(address: Endpoint, timeoutMs = TIMEOUT_MS): Promise<NodeEntry[]> {
  const list = await callNode(address, ['COTERIE', 'NODES'], timeoutMs);
  if (!Array.isArray(list)) throw new Error('the reply to COTERIE NODES is not a list');
  return list.map(toEntry);
}

/** The addresses that the other nodes announce, with the same TLS options and user. None if the query fails. */
export async function otherNodes(given: Endpoint): Promise<Endpoint[]> {
  const nodes = await listNodes(given, DISCOVERY_TIMEOUT_MS).catch(() => []);
  return nodes
    .flatMap(node => parseAddress(node.get('client') ?? '') ?? [])
    .filter(address => formatAddress(address) !== formatAddress(given))
    .map(address => ({ ...given, ...address }));
}

/** The address that a member announces, with the TLS options and the user of `entry`. */
export function endpointOf(member: NodeEntry, entry: Endpoint): Endpoint {
  // The certificate is verified for the entry's name, because a node's own address is rarely in it.
  const tls = entry.tls && { ...(isIP(entry.host) === 0 && { servername: entry.host }), ...entry.tls };
  return { ...entry, ...parseAddress(member.get('client') ?? ''), tls };
}

/** Fails a subcommand whose node did not reply to the first request. */
export function noResponse(address: Endpoint, error: Error): never {
  throw new Failure(1, `${formatAddress(address)} does not respond as a Coterie node: ${error.message}`);
}

/** Whether the node is alive, in the ring and without clock skew, according to the queried node. */
export function isReady(entry: NodeEntry): boolean {
  return entry.get('status') === 'alive' && entry.get('ring') === 'member' && entry.get('clock-off') === 'no';
}

/** The failure detector calls a process `left` after a graceful shutdown, although its node is still a member. */
export function statusOf(node: NodeEntry): string | undefined {
  return node.get('status') === 'left' ? 'stopped' : node.get('status');
}

/** One line about the data that the node still has to move for a ring change, if any. */
export function movesOf(node: NodeEntry): string[] {
  const number = (field: string) => Number(node.get(field) ?? 0);
  const [left, all, over] = ['slots-to-merge', 'slots-to-merge-of', 'slots-to-hand-over'].map(number);
  const parts: string[] = [];
  if (left! > 0) {
    const seconds = node.get('seconds-left') ?? '';
    const time = /^\d+$/.test(seconds) ? `about ${seconds} s left` : 'time left unknown';
    parts.push(`has merged ${all! - left!} of ${all} slots that it will own, ${time}`);
  }
  if (over! > 0) parts.push(`has ${over} slots to hand over`);
  return parts.length === 0 ? [] : [`${node.get('name')} ${parts.join(', and ')}`];
}

function toEntry(fields: Reply): NodeEntry {
  const entry = new Map<string, string>();
  if (!Array.isArray(fields)) throw new Error('the reply to COTERIE NODES is not a list of nodes');
  for (let i = 0; i + 1 < fields.length; i += 2) entry.set(String(fields[i]), String(fields[i + 1]));
  return entry;
}

/** What the queried node knows to be wrong with the placement group. */
export function placementFaultOf(nodes: readonly NodeEntry[]): string | undefined {
  const fault = nodes.find(node => node.has('placement'))?.get('placement');
  if (fault !== 'no-leader') return fault && 'the placement group is short of voters';
  return 'the placement group has no leader yet; only if most of its voters have lost their data, run COTERIE GROUPS BOOTSTRAP PLACEMENT';
}
