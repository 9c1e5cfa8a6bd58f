import { exposition } from '../../../src/node/metrics/exposition.ts';
import type { Node } from '../../../src/node/node.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../../dynamo/test-network.ts';
import { STRONG } from '../../strong/strong-nodes.ts';

export const FOUR_KEYSPACES = [EVENTUAL, QUORUM, MIRROR, STRONG];

/** The values in a response of `/metrics`, by series: `coterie_hints{peer="n2"}`. */
export function seriesIn(text: string): ReadonlyMap<string, number> {
  const lines = text.split('\n').filter(line => line !== '' && !line.startsWith('#'));
  return new Map(lines.map(line => [line.slice(0, line.lastIndexOf(' ')), Number(line.slice(line.lastIndexOf(' ')))]));
}

export function textOf(node: Node): string {
  return [...exposition(node)].join('');
}

/** @param series without `coterie_`. */
export function metricOf(node: Node, series: string): number | undefined {
  return seriesIn(textOf(node)).get(`coterie_${series}`);
}
