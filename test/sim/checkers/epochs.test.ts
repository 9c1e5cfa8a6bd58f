import { describe, expect, it } from 'vitest';
import type { Topology } from '../../../src/cluster/topology/topology.ts';
import { Epochs } from '../../../src/sim/checkers/epochs.ts';
import type { Violation } from '../../../src/sim/violation.ts';
import type { SimProcess } from '../../../src/sim/world/sim-process.ts';

const [N1, N2] = ['n1', 'n2'].map(name => ({ name }) as SimProcess) as [SimProcess, SimProcess];

/**
 * The violations reported for processes that adopt these epochs, each given by its number and its departing members.
 */
function checked(...adoptions: (readonly [SimProcess, number, string?])[]): readonly Violation[] {
  const violations: Violation[] = [];
  const epochs = new Epochs(violation => violations.push(violation));
  for (const [process, epoch, departing = ''] of adoptions) {
    epochs.adopted(process, { epoch, members: [], departing: [departing] } as unknown as Topology);
  }
  return violations;
}

describe('The epoch checker', () => {
  it('accepts processes that adopt the same topologies, in whatever steps', () => {
    expect(checked([N1, 1], [N2, 1], [N1, 2, 'n3'], [N1, 3], [N2, 3])).toEqual([]);
  });

  it('reports an epoch with two different topologies, even if a process held one only for an instant', () => {
    const [violation] = checked([N1, 1], [N1, 2, 'n3'], [N1, 3], [N2, 1], [N2, 2, 'n4'], [N2, 3]);
    expect(violation).toMatchObject({ kind: 'two-rings' });
    expect(violation!.what).toContain('to n2, and was');
  });

  it('reports a process that returns to an earlier epoch', () => {
    expect(checked([N1, 1], [N1, 3], [N1, 2])).toMatchObject([
      { kind: 'two-rings', what: 'n1 went from epoch 3 to 2' },
    ]);
  });

  it('knows how many owners the ring has had', () => {
    const epochs = new Epochs(() => {});
    expect(epochs.owners).toEqual({ least: 0, most: 0 });
    for (const [i, count] of [5, 7, 3, 4].entries()) {
      epochs.adopted(N1, { epoch: i + 1, members: new Array(count).fill(N2) } as unknown as Topology);
    }
    expect(epochs.owners).toEqual({ least: 3, most: 7 });
  });
});
