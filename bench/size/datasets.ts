import { memoryOf } from '../harness/proc.ts';
import { mib } from '../harness/report.ts';
import type { ServerProcess } from '../harness/server-process.ts';
import { addItems, COMMON_SHAPES, type Shape, STRONG_SHAPES } from '../harness/shapes.ts';

/** The shapes take turns, so that they are interleaved in memory. */
const ROUNDS = 20;

export type Dataset = readonly { readonly shape: Shape; readonly count: number }[];

/** A shape's share of the bytes grows with its items' size, up to that of a kibibyte. */
export function mixedDataset(bytes: number): Dataset {
  const { 'long keys': _, ...usual } = { ...COMMON_SHAPES, ...STRONG_SHAPES };
  const shapes: readonly Shape[] = Object.values(usual);
  const weightOf = (shape: Shape): number => Math.min(shape.bytes, 1024);
  const total = shapes.reduce((sum, shape) => sum + weightOf(shape), 0);
  return shapes.map(shape => ({ shape, count: (bytes * weightOf(shape)) / total / shape.bytes }));
}

export function smallKeys(count: number): Dataset {
  return [{ shape: COMMON_SHAPES['small strings'], count }];
}

export async function fill(server: ServerProcess, dataset: Dataset): Promise<void> {
  for (let round = 1; round <= ROUNDS; round++) {
    for (const { shape, count } of dataset) {
      const [from, to] = [round - 1, round].map(each => Math.round((count * each) / ROUNDS));
      await addItems(server.port, 0, shape, from!, to!);
    }
    process.stderr.write(`${server.name}: ${round} of ${ROUNDS}, ${mib(memoryOf(server.pid).residentBytes)}\n`);
  }
}
