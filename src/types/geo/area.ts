import {
  type Bounds,
  boundsOf,
  type Cell,
  cellAt,
  degreesOf,
  distanceBetween,
  distanceNorthward,
  type GeoPoint,
  MAX_STEPS,
  radians,
} from './geohash.ts';
import { cos } from './trigonometry.ts';

/** In metres. */
export type Shape =
  | { readonly kind: 'circle'; readonly radius: number }
  | { readonly kind: 'box'; readonly width: number; readonly height: number };

export interface Area {
  readonly centre: GeoPoint;
  readonly shape: Shape;
}

/** Half the width of the map at the equator. */
const HALF_MAP_M = 20_037_726.37;

/** Column and row offsets of the cell itself and its eight neighbours, in Redis's search order. */
const NEIGHBOURS = [
  ...[
    [0, 0],
    [0, 1],
    [0, -1],
    [1, 0],
    [-1, 0],
  ],
  ...[
    [1, 1],
    [-1, 1],
    [1, -1],
    [-1, -1],
  ],
] as const satisfies readonly (readonly number[])[];

/** The distance of a point from the centre in metres; undefined if the point is outside the area. */
export function distanceWithin({ centre, shape }: Area, point: GeoPoint): number | undefined {
  if (shape.kind === 'box') {
    if (distanceNorthward(point.latitude, centre.latitude) > shape.height / 2) return undefined;
    const eastward = distanceBetween(point, { longitude: centre.longitude, latitude: point.latitude });
    return eastward > shape.width / 2 ? undefined : distanceBetween(centre, point);
  }
  const distance = distanceBetween(centre, point);
  return distance > shape.radius ? undefined : distance;
}

/** The cells that cover an area: the centre's cell and the neighbours that the area overlaps, sized to fit the area. */
export function cellsOf({ centre, shape }: Area): readonly Cell[] {
  const bounds = boundsAround(centre, shape);
  const steps = stepsFor(shape, centre.latitude);
  const cell = cellAt(centre, steps);
  // Where the projection is distorted, or the centre is at the edge of its cell, the neighbours may be too small.
  const isCovered =
    boundsOf(neighbour(cell, 0, 1)).north >= bounds.north &&
    boundsOf(neighbour(cell, 0, -1)).south <= bounds.south &&
    boundsOf(neighbour(cell, 1, 0)).east >= bounds.east &&
    boundsOf(neighbour(cell, -1, 0)).west <= bounds.west;
  return reached(steps > 1 && !isCovered ? cellAt(centre, steps - 1) : cell, bounds);
}

function reached(cell: Cell, bounds: Bounds): readonly Cell[] {
  const { west, east, south, north } = boundsOf(cell);
  const isReached = ([column, row]: readonly [number, number]): boolean =>
    !(column < 0 && west < bounds.west) &&
    !(column > 0 && east > bounds.east) &&
    !(row < 0 && south < bounds.south) &&
    !(row > 0 && north > bounds.north);
  const wanted = cell.steps < 2 ? NEIGHBOURS : NEIGHBOURS.filter(isReached);
  const cells = wanted.map(([column, row]) => neighbour(cell, column, row));
  // At low precision, some neighbours are the same cell.
  return cells.filter((a, i) => cells.findIndex(b => a.column === b.column && a.row === b.row) === i);
}

/** The grid wraps around: the first column follows the last. */
function neighbour({ column, row, steps }: Cell, columns: number, rows: number): Cell {
  return { column: moved(column, columns, steps), row: moved(row, rows, steps), steps };
}

/** A point on the map's boundary has an index one past the last. It is kept unless it moves. */
function moved(index: number, by: number, steps: number): number {
  const cells = 2 ** steps;
  return by === 0 ? index : (index + by + cells) % cells;
}

/** The highest precision at which a cell and its neighbours cover an area around the cell's centre. */
function stepsFor(shape: Shape, latitude: number): number {
  const reach = shape.kind === 'circle' ? shape.radius : diagonalOf(shape.width, shape.height) / 2;
  if (reach === 0) return MAX_STEPS;
  let steps = -1;
  for (let size = reach; size < HALF_MAP_M; size *= 2) steps++;
  // Towards the poles cells are narrower.
  if (Math.abs(latitude) > 66) steps--;
  if (Math.abs(latitude) > 80) steps--;
  return Math.min(MAX_STEPS, Math.max(1, steps));
}

function diagonalOf(width: number, height: number): number {
  return Math.sqrt(width * width + height * height);
}

function boundsAround({ longitude, latitude }: GeoPoint, shape: Shape): Bounds {
  const [width, height] = shape.kind === 'circle' ? [2 * shape.radius, 2 * shape.radius] : [shape.width, shape.height];
  const northward = degreesOf(height / 2);
  // The side nearer to a pole spans more degrees of longitude.
  const widest = latitude < 0 ? latitude - northward : latitude + northward;
  const eastward = degreesOf(width / 2 / cos(radians(widest)));
  return {
    west: longitude - eastward,
    east: longitude + eastward,
    south: latitude - northward,
    north: latitude + northward,
  };
}
