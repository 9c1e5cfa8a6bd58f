import type { Peer } from './peer.ts';

/** The command that removes these members for good: one for whole regions, if some region has no other member. */
export function removalCommand(down: readonly Peer[], peers: readonly Peer[]): string {
  const present = new Set(peers.filter(peer => !down.includes(peer)).map(({ region }) => region));
  const away = new Set(down.map(({ region }) => region).filter(region => !present.has(region)));
  return away.size === 0 ? 'COTERIE NODE FORGET' : `COTERIE REGION FORGET ${[...away].sort().join(' ')}`;
}
