import type { Scalar } from '../text/json-node.ts';

/** The syntax tree of JSONPath, in the terms of RFC 9535. */
export interface Path {
  /** Whether it was written without `$`. Commands then reply with one value instead of an array. */
  readonly isLegacy: boolean;
  readonly segments: readonly Segment[];
}

export interface Segment {
  readonly isDescendant: boolean;
  readonly selectors: readonly Selector[];
}

export type Selector =
  /** The name is a canonical JSON string. */
  | { readonly kind: 'name'; readonly name: Buffer }
  | { readonly kind: 'index'; readonly index: number }
  | { readonly kind: 'wildcard' }
  | Slice
  | { readonly kind: 'filter'; readonly test: Test };

export interface Slice {
  readonly kind: 'slice';
  readonly start: number | undefined;
  readonly end: number | undefined;
  readonly step: number;
}

export interface Query {
  readonly kind: 'query';
  /** Whether it begins with `@`. */
  readonly isRelative: boolean;
  readonly segments: readonly Segment[];
}

export type Operand =
  | Query
  | { readonly kind: 'literal'; readonly value: Scalar }
  | { readonly kind: 'length'; readonly of: Operand }
  | { readonly kind: 'count' | 'value'; readonly of: Query };

export type Comparison = '==' | '!=' | '<' | '<=' | '>' | '>=';
export type RegexOperator = '=~' | 'match' | 'search';

export type Test =
  | Query
  | { readonly kind: 'or' | 'and'; readonly tests: readonly Test[] }
  | { readonly kind: 'not'; readonly test: Test }
  | { readonly kind: Comparison | RegexOperator; readonly left: Operand; readonly right: Operand };

/** Whether a segment is one name or index, and so selects at most one value. */
export function isSingular({ isDescendant, selectors }: Segment): boolean {
  const { kind } = selectors[0]!;
  return !isDescendant && selectors.length === 1 && (kind === 'name' || kind === 'index');
}
