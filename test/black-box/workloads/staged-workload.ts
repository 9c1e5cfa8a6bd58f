import type { NodeProcess } from '../node-process.ts';
import type { Rng } from '../rng.ts';
import type { Stage } from '../stage.ts';

/** The base of a workload with a stage and random numbers of its own. */
export abstract class StagedWorkload {
  protected readonly stage: Stage;
  protected readonly rng: Rng;

  constructor(stage: Stage, rng: Rng) {
    this.stage = stage;
    this.rng = rng;
  }

  protected get readyNodes(): NodeProcess[] {
    return this.stage.cluster.nodes.filter(node => node.isReady);
  }
}
