import { describe, expect, it } from 'vitest';
import { Peer } from '../../../src/cluster/peers/peer.ts';

const SOUND = { rebuilding: false, clockOff: false };

describe('A peer with the SWIM state', () => {
  it.each([
    ['alive', { alive: true, reachable: true }],
    ['suspect', { alive: true, reachable: false }],
    ['dead', { alive: false, reachable: false }],
    ['left', { alive: false, reachable: false }],
  ])('%s: %o', (status, expected) => {
    const peer = new Peer('n2', false);
    peer.linked = true;
    for (const other of ['alive', 'suspect', 'dead']) {
      peer.updateStatus({ status: other, ...SOUND });
      peer.updateStatus({ status, ...SOUND });
      expect(peer).toMatchObject(expected);
      peer.updateStatus({ status: 'unknown', ...SOUND });
      expect(peer.alive).toBe(expected.alive);
    }
  });
});
