import { describe, expect, it } from 'vitest';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { Stability } from '../../src/mirror/stability.ts';
import { EVENTUAL, MIRROR } from '../dynamo/test-network.ts';
import { LinkedNodes } from '../node/linked-nodes.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';

/** The replies to a read every 3 s at n3, of a session whose only write was lost with n1. No client writes meanwhile. */
function repliesAfterLoss(): readonly string[] {
  const nodes = new LinkedNodes({ keyspaces: [EVENTUAL, MIRROR] });
  nodes.lost = ({ bytes }) => bytes[0] === MessageType.mirror;
  const writer = nodes.client('n1', 'SELECT 2', 'SET k v');
  const token = writer.call('COTERIE SESSION').split(' ')[1];
  nodes.kill('n1');
  nodes.start('n1');
  nodes.connect('n1');
  nodes.lost = () => false;
  const reader = nodes.client('n3', 'SELECT 2', `COTERIE SESSION ${token}`);
  return Array.from({ length: 10 }, () => {
    nodes.advance(2_000);
    return reader.call('GET k');
  });
}

describe('A session of a mirror whose write is lost for good', SLOW, () => {
  it('gets STALE until all members have confirmed that, and then goes on', () => {
    expect([...new Set(repliesAfterLoss())]).toEqual([
      '-STALE n3 lacks writes of n1 that this session has seen',
      '$-1',
    ]);
  });

  it('stays STALE with a planted bug: only writes cause surveys', () => {
    plant(Stability.prototype, 'resolve', { value: () => {} });
    expect(repliesAfterLoss().at(-1)).toMatch(/^-STALE/);
  });
});
