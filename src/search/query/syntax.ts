import type { GeoPoint } from '../../types/geo/geohash.ts';
import type { NumberBounds } from '../index/number-index.ts';
import type { Field } from '../schema/field.ts';

/** Which terms of a dictionary match. */
export type Pattern =
  /** A `word` also matches its other forms, unless the query is `VERBATIM`. */
  | { readonly kind: 'exact' | 'word' | 'prefix' | 'suffix' | 'infix' | 'wildcard'; readonly text: string }
  | { readonly kind: 'fuzzy'; readonly text: string; readonly edits: number };

export interface Proximity {
  /** How many other words may be between the terms, in all. */
  readonly slop?: number | undefined;
  readonly isInOrder?: boolean | undefined;
}

export interface VectorClause {
  readonly field: Field;
  readonly vector: Uint8Array;
  /** The name under which results have their distance. */
  readonly as?: string;
  readonly ef?: number;
  readonly epsilon?: number;
  readonly isExact?: boolean;
}

export type Clause =
  | { readonly kind: 'all' }
  | ({ readonly kind: 'and'; readonly clauses: readonly Clause[] } & Proximity)
  | { readonly kind: 'or'; readonly clauses: readonly Clause[] }
  | { readonly kind: 'not' | 'optional'; readonly clause: Clause }
  | { readonly kind: 'weighted'; readonly clause: Clause; readonly weight: number }
  /** In any `TEXT` field, unless there are `fields`. */
  | { readonly kind: 'text'; readonly fields: readonly Field[] | undefined; readonly pattern: Pattern }
  | { readonly kind: 'tag'; readonly field: Field; readonly patterns: readonly Pattern[] }
  | { readonly kind: 'number'; readonly field: Field; readonly bounds: NumberBounds }
  | { readonly kind: 'geo'; readonly field: Field; readonly center: GeoPoint; readonly radiusM: number }
  | ({ readonly kind: 'vector-range'; readonly radius: number } & VectorClause)
  | { readonly kind: 'missing'; readonly field: Field }
  | { readonly kind: 'keys'; readonly keys: readonly string[] };

export const NOTHING: Clause = { kind: 'or', clauses: [] };

export interface Knn extends VectorClause {
  readonly k: number;
  readonly as: string;
}

export interface ParsedQuery {
  readonly filter: Clause;
  readonly knn: Knn | undefined;
}
