import { AssertionError } from '../lib/assert.ts';
import type { Configuration } from './configuration.ts';
import type { Entry } from './entry.ts';

interface Step {
  readonly index: number;
  readonly configuration: Configuration;
}

/**
 * The configurations in a log. A member uses the latest one in its log, committed or not (thesis §4.1). So when the log
 * is truncated, the configurations in the truncated part are dropped here too.
 */
export class ConfigurationHistory {
  /** Ascending by index. The first is the snapshot's configuration and always stays. */
  #steps: Step[];

  constructor(index: number, configuration: Configuration) {
    this.#steps = [{ index, configuration }];
  }

  /** Resets the history to a snapshot that the leader sent. */
  restart(index: number, configuration: Configuration): void {
    this.#steps = [{ index, configuration }];
  }

  get latest(): Configuration {
    return this.#steps.at(-1)!.configuration;
  }

  /**
   * The configuration before the latest; the latest itself where there is only one. It is committed, because a leader
   * appends a change only when the one before is committed.
   */
  get previous(): Configuration {
    return (this.#steps.at(-2) ?? this.#steps[0]!).configuration;
  }

  get latestIndex(): number {
    return this.#steps.at(-1)!.index;
  }

  /** Whether the latest change is not committed yet. There is at most one such change. */
  hasUncommitted(commitIndex: number): boolean {
    return this.latestIndex > commitIndex;
  }

  /** The configuration in force at `index`, which must not be before the snapshot. */
  at(index: number): Configuration {
    const step = this.#steps.findLast(candidate => candidate.index <= index);
    if (step === undefined)
      throw new AssertionError(`Cannot find the configuration at ${index}: the history starts after it`);
    return step.configuration;
  }

  append(entry: Entry): void {
    if (entry.kind !== 'configuration') return;
    this.#steps.push({ index: entry.index, configuration: entry.configuration });
  }

  truncateFrom(index: number): void {
    this.#steps = this.#steps.filter(step => step.index < index);
  }

  /** Drops what a snapshot at `index` covers. */
  compact(index: number): void {
    const configuration = this.at(index);
    this.#steps = [{ index, configuration }, ...this.#steps.filter(step => step.index > index)];
  }
}
