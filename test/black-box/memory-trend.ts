/** In a shorter run the warm-up outlasts the first third. */
export const MIN_JUDGED_MINUTES = 30;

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

/** The median slope between any two samples after the first third (Theil-Sen), which ignores outliers. */
export function growthPerHour(samples: readonly (readonly [hours: number, value: number])[]): number {
  const warm = samples.slice(Math.round(samples.length / 3));
  const slopes = warm.flatMap(([x1, y1], i) => warm.slice(i + 1).map(([x2, y2]) => (y2 - y1) / (x2 - x1)));
  return slopes.toSorted((a, b) => a - b)[Math.floor(slopes.length / 2)]!;
}

function lowerQuartile(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 4)]!;
}
