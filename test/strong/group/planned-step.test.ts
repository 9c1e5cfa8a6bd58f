import { expect, it } from 'vitest';
import { Configuration } from '../../../src/raft/configuration.ts';
import { plannedStep } from '../../../src/strong/shard/planned-step.ts';

const idsOf = (names: string): readonly string[] => names.split(' ').map(name => `${name}.00`);

it.for([
  ['replaces all voters, one at a time', 'n1 n2 n3 n4 n5 n6', 'n4 n5 n6', 3, 'n4 n5 n6'],
  ['replaces a dead voter before a live one', 'n1 n2 n4', 'n1 n4 n5', 3, 'n1 n2 n4'],
  ['keeps a dead voter that the map names, although another node is free', 'n1 n2 n4', 'n1 n2 n3', 3, 'n1 n2 n3'],
  ['takes no substitute for a planned node that is down', 'n1 n2 n4', 'n1 n2 n5', 3, 'n1 n2 n3'],
  ['keeps a voter whose removal would cost the majority', 'n1 n2', 'n1 n3', 2, 'n1 n2 n3'],
] as const)('A shard that follows the map %s', ([, alive, planned, wanted, expected]) => {
  const living = idsOf(alive).map(id => ({ id, name: id.slice(0, 2), zone: '' }));
  const pool = { wanted, living, isGone: () => false };
  let configuration = new Configuration(idsOf('n1 n2 n3'));
  for (let steps = 0; ; steps++) {
    const step = plannedStep(configuration, planned.split(' '), pool, id => idsOf(alive).includes(id));
    if (step === undefined) break;
    expect(steps).toBeLessThan(9);
    configuration = configuration.changed(step) as Configuration;
    expect([3, 4]).toContain(configuration.voters.length);
  }
  expect(configuration.voters.toSorted()).toEqual(idsOf(expected));
});
