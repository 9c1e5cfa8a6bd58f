import type { NodeName } from '../../lib/ports/outbox.ts';
import { DEFAULT_REGION, type InRegion, regionOf, regionsOf } from '../../lib/region.ts';
import { MAX_MEMBERS } from './cluster.ts';

/**
 * The rules for nodes in regions. Each function returns the reason why a rule is broken, with its remedy, or undefined.
 */

/** The most owners of a slot. A ring change has two sets of them, and a coordinator tracks at most 31 replicas. */
const MAX_OWNERS = 15;

/** The number of regions that a node's keyspaces allow. */
export interface RegionLimit {
  readonly regions: number;
  /** The setting that causes the limit, and how to lift it. */
  readonly reason: string;
}

/** The settings of a keyspace that limit the regions. */
export interface LimitingKeyspace {
  readonly db: number;
  readonly replicas: number | 'all';
  readonly policy?: string;
  readonly sloppy?: boolean;
}

interface NodeInRegion extends InRegion {
  readonly name: NodeName;
}

const NO_LIMIT: RegionLimit = { regions: MAX_MEMBERS, reason: 'each region needs a member' };

export function regionLimitOf(keyspaces: readonly LimitingKeyspace[]): RegionLimit {
  const sloppy = keyspaces.find(({ sloppy }) => sloppy);
  if (sloppy === undefined) return replicaLimitOf(keyspaces);
  return { regions: 1, reason: `database ${sloppy.db} is sloppy, which needs a single region: set sloppy: no` };
}

/** The limit from `replicas` alone. Beyond it, slots cannot be placed. */
export function replicaLimitOf(keyspaces: readonly LimitingKeyspace[]): RegionLimit {
  const limits = keyspaces.map(({ db, policy, replicas }): RegionLimit => {
    if (policy === 'strong' || replicas === 'all') return NO_LIMIT;
    const reason = `database ${db} has ${replicas} replicas in each, and a key can have ${MAX_OWNERS} in total: use fewer regions or replicas`;
    return { regions: Math.floor(MAX_OWNERS / replicas), reason };
  });
  return limits.reduce(stricterLimit, NO_LIMIT);
}

export function stricterLimit(a: RegionLimit, b: RegionLimit | undefined): RegionLimit {
  return b !== undefined && b.regions < a.regions ? b : a;
}

export function tooManyRegions(nodes: readonly InRegion[], { regions, reason }: RegionLimit): string | undefined {
  const { length } = regionsOf(nodes);
  return length > Math.max(1, regions) ? `cannot have ${length} regions, because ${reason}` : undefined;
}

/** A member keeps its region: local quorums intersect only if a region's replicas stay in it. */
export function changedRegion(members: readonly NodeInRegion[], node: NodeInRegion): string | undefined {
  const member = members.find(({ name }) => name === node.name);
  if (member === undefined || regionOf(member) === regionOf(node)) return undefined;
  const region = regionOf(member);
  return `${node.name} is a member in region ${region}, and cannot move to ${regionOf(node)}: start it with --region ${region}, or remove it from the cluster first`;
}

/** A node without a `region` would open a region of its own, and receive every key. */
export function missingRegion(members: readonly InRegion[], node: NodeInRegion): string | undefined {
  const regions = regionsOf(members);
  if (regionOf(node) !== DEFAULT_REGION || regions.includes(DEFAULT_REGION)) return undefined;
  return `${node.name} has no region, but all members do (${regions.join(', ')}): start it with --region`;
}

/** Whether any of the nodes is outside the default region. */
export function usesRegions(nodes: readonly InRegion[]): boolean {
  return nodes.some(node => regionOf(node) !== DEFAULT_REGION);
}

export function tooOldForRegions(name: NodeName): string {
  return `${name} runs a version of Coterie without regions, and this cluster uses them: start it with the version of the others`;
}
