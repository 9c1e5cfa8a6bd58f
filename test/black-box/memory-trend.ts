/** A series may grow by this factor, plus this much, from the second third of a run to the last. */
const MAX_GROWTH = 1.1;
const SLACK_MIB = 4;

export interface Trend {
  readonly isLevel: boolean;
  /** The level in each third of the run. */
  readonly thirdsMib: readonly number[];
}

/**
 * Judges whether memory levels off. The first third is the warm-up. The level of a third is its lower quartile, because
 * garbage and large commands only ever add to a sample.
 *
 * @param samplesMib at least three, at even intervals.
 */
export function trendOf(samplesMib: readonly number[]): Trend {
  const third = samplesMib.length / 3;
  const thirdsMib = [0, 1, 2].map(i =>
    lowerQuartile(samplesMib.slice(Math.round(i * third), Math.round((i + 1) * third))),
  );
  return { isLevel: thirdsMib[2]! <= MAX_GROWTH * thirdsMib[1]! + SLACK_MIB, thirdsMib };
}

function lowerQuartile(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 4)]!;
}
