import { expect, it } from 'vitest';
import { ReadinessPoller } from '../../../src/cli/local-cluster/readiness-poller.ts';

it('polls only the node that was not ready, then all nodes once it is', async () => {
  const ready = new Set(['b']);
  let asked = '';
  const roll = new ReadinessPoller(['a', 'b', 'c', 'd'], node => {
    asked += node;
    return Promise.resolve(ready.has(node));
  });
  const ask = async () => {
    asked = '';
    return [await roll.allReady(), asked];
  };
  expect(await ask()).toEqual([false, 'a']);
  ready.add('a');
  expect(await ask()).toEqual([false, 'aabcd']);
  expect(await ask()).toEqual([false, 'c']);
  ready.add('c').add('d');
  expect(await ask()).toEqual([true, 'cabcd']);
});
