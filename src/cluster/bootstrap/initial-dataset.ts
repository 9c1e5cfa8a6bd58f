import type { NodeName } from '../../lib/ports/outbox.ts';
import type { InitialDataset } from '../topology/topology.ts';

/** A node's offer to fill a new cluster with the files of the Redis server that it replaces. */
export interface DatasetOffer {
  /** Equal for files with the same contents. */
  readonly digest: string;
  /**
   * Random, and stored in the node's data directory: a node that has lost its disk must not load the files again.
   * Undefined if the node lacks the files, and takes part only in a cluster that loads them from another node.
   */
  readonly token?: string | undefined;
}

/**
 * Accepts the first offer among the nodes that bootstrap a cluster. If the offers differ, only an operator can tell
 * which files are current, so the result lists the nodes that have made one instead. So it does if all lack the files.
 */
export function chooseDataset(
  members: readonly (readonly [NodeName, DatasetOffer | undefined])[],
): { readonly chosen: InitialDataset | undefined } | { readonly conflicting: readonly NodeName[] } {
  const offers = members.flatMap(([node, offer]) => (offer === undefined ? [] : [{ node, ...offer }]));
  if (offers.length === 0) return { chosen: undefined };
  const first = offers.find(({ token }) => token !== undefined);
  if (first?.token === undefined || offers.some(({ digest }) => digest !== first.digest))
    return { conflicting: offers.map(({ node }) => node) };
  return { chosen: { node: first.node, token: first.token } };
}
