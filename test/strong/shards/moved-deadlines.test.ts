import { expect, it } from 'vitest';
import { MOVES, ShardedNodes } from './sharded-nodes.ts';

const HOUR_MS = 3_600_000;

it('Keys and fields keep their kind of deadline when their slot moves', () => {
  const nodes = new ShardedNodes();
  const call = (line: string): string => nodes.client('n1').call(line.replace('@', `{${MOVES}}`));
  const atMs = 1_800_000_000_000 + HOUR_MS;
  for (const [name, expiry] of Object.entries({ absolute: `PXAT ${atMs}`, relative: `PX ${HOUR_MS}` })) {
    expect(call(`SET @${name} v ${expiry}`)).toBe('+OK');
    expect(call(`HSETEX @hash ${expiry} FIELDS 1 ${name} v`)).toBe(':1');
  }
  const left = () => ['absolute', 'relative'].flatMap(name => [call(`EXISTS @${name}`), call(`HEXISTS @hash ${name}`)]);
  nodes.reshard(2);
  expect(left()).toEqual([':1', ':1', ':1', ':1']);
  for (const name of nodes.nodes.keys()) nodes.wallOffsetsMs.set(name, 2 * HOUR_MS);
  nodes.advance(4_000);
  expect(left()).toEqual([':0', ':0', ':1', ':1']);
});
