import { expect, it } from 'vitest';
import { HeavyHitters } from '../../../src/lib/heavy-hitters.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { LinkedNodes } from '../linked-nodes.ts';

it('a key that gets hot late is found among many others, in bounded memory', () => {
  const hitters = new HeavyHitters(64);
  for (let i = 0; i < 20_000; i++) hitters.add(i > 10_000 && i % 10 === 0 ? 'hot' : `cold ${i}`, 1);
  expect(hitters.ranking()[0]!.name).toBe('hot');
  expect(hitters.ranking().length).toBeLessThanOrEqual(64);
});

it.each([0, 1, 2, 3])(
  'HOTKEYS counts the pipelined commands of its slots in database %i, until its DURATION ends',
  db => {
    const nodes = new LinkedNodes();
    const client = nodes.client('n1', `SELECT ${db}`, 'SET a 1');
    client.call(`HOTKEYS START METRICS 1 NET DURATION 1 SLOTS 1 ${slotOf(Buffer.from('a'))}`);
    client.pipeline(['GET a', 'GET b', 'GET a']);
    nodes.advance(1_500);
    client.call('GET a');
    expect(client.call('HOTKEYS GET')).toMatch(/tracking-active :0 .* by-net-bytes \*2 \$1 a :54$/);
  },
);
