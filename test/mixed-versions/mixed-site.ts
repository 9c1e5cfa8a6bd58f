import { expect, inject } from 'vitest';
import { randomBelow } from '../../src/lib/random.ts';
import type { SeededRandom } from '../../src/lib/seeded-random.ts';
import { NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { REPLICAS_DIFFER } from '../../src/strong/member/state-digests.ts';
import { fieldOf, type Reply } from '../../src/tools/redis-client/resp-client.ts';
import type { Machine } from '../e2e/operations/machine.ts';
import { Site } from '../e2e/operations/site.ts';
import { restartInTurn, type Step } from '../e2e/operations/steps.ts';
import { extractRelease } from '../upgrade/old-program.ts';
import { SAMPLE_INDEX, SAMPLE_READS, SAMPLE_WRITES } from './samples.ts';

/** A site that begins with the previous release. Each later start may change a machine's version. */
export class MixedSite extends Site {
  readonly #upgraded = new Set<Machine>();
  #samples: readonly Reply[] = [];

  constructor(random: SeededRandom) {
    super(machine => this.#chooseProgram(machine), random);
  }

  get oldMembers(): readonly Machine[] {
    return this.members.filter(machine => !this.#upgraded.has(machine));
  }

  /** Such as `n1=old n2=new`. */
  get versions(): string {
    return this.members.map(machine => `${machine.name}=${this.#upgraded.has(machine) ? 'new' : 'old'}`).join(' ');
  }

  override async open(size: number): Promise<void> {
    await super.open(size);
    const first = this.members[0]!;
    await this.untilOk(() => first, ...SAMPLE_INDEX);
    await this.untilAllSucceed(first, SAMPLE_WRITES);
    this.#samples = await this.untilAllSucceed(first, SAMPLE_READS);
  }

  /** Writes the samples again first, so that both versions apply those entries. */
  override perform(name: string, step: Step): Promise<void> {
    return super.perform(name, async () => {
      await this.untilAllSucceed(this.members[0]!, SAMPLE_WRITES);
      await step(this);
    });
  }

  override async check(): Promise<void> {
    await super.check();
    for (const machine of this.members) {
      expect(await this.untilAllSucceed(machine, SAMPLE_READS), machine.name).toEqual(this.#samples);
      expect(machine.output).not.toContain(REPLICAS_DIFFER);
    }
  }

  async upgrade(machine: Machine): Promise<void> {
    this.#upgraded.add(machine);
    await restartInTurn(this, [machine]);
  }

  /** Upgrades the remaining members, and waits until each shard has raised its log version. */
  async finishUpgrade(): Promise<void> {
    for (const machine of this.oldMembers) await this.upgrade(machine);
    await this.whileGuarded('the log version has risen', async () => {
      const groups = await Promise.all(this.members.map(machine => this.groups(machine)));
      return groups.flat().every(group => fieldOf(group, 'log-version') === NEWEST_VERSION);
    });
  }

  /** Going back needs an empty directory, and an old member that has held the log version back. */
  #chooseProgram(machine: Machine): string {
    if (this.#upgraded.size > 0) {
      if (randomBelow(this.random, machine.isEmpty ? 2 : 4) === 0) this.#upgraded.add(machine);
      else if (machine.isEmpty && this.oldMembers.length > 0) this.#upgraded.delete(machine);
    }
    return this.#upgraded.has(machine) ? inject('program') : extractRelease('0.8.0');
  }
}
