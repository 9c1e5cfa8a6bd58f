import { z } from 'zod';

/**
 * Schemas for the values in control messages. A peer is authenticated, but may run another version or be faulty, so
 * every value's type and size are validated before use. Fields added by later versions are dropped.
 */

const MAX_NAME_LENGTH = 128;
const MAX_ACTOR_LENGTH = MAX_NAME_LENGTH + 32;

export const name = z.string().min(1).max(MAX_NAME_LENGTH);
export const zone = z.string().max(MAX_NAME_LENGTH);
export const actor = z.string().min(1).max(MAX_ACTOR_LENGTH);
export const host = z.string().min(1).max(255);
export const port = z.int().min(0).max(65_535);
export const uint32 = z.uint32();
/** A non-negative integer to which 1 can be added exactly. */
export const natural = z.int().min(0).lt(Number.MAX_SAFE_INTEGER);
/** Data messages have one byte for a database number. */
export const db = z.int().min(0).max(255);
export const bytes: z.ZodType<Uint8Array> = z.instanceof(Uint8Array);

/** The type of a message, from its schema. */
export type Parsed<Schema extends z.ZodType> = Readonly<z.output<Schema>>;

export function list<T>(element: z.ZodType<T>, maxLength?: number): z.ZodType<readonly T[]> {
  const array = z.array(element);
  if (maxLength !== undefined) return array.max(maxLength);
  // Parsing reports every malformed element, which takes seconds for a million. `validate` stops at the first.
  return z.custom(value => z.validate(array, value)).pipe(array);
}

/** A field that may be missing or null. Both become undefined. */
export function orNothing<T>(schema: z.ZodType<T>): z.ZodType<T | undefined> {
  return schema
    .nullable()
    .default(null)
    .transform(value => value ?? undefined);
}

/** A parser that returns undefined for a malformed value. It compiles the schema at its first call. */
export function parserOf<T>(schema: z.ZodType<T>): (value: unknown) => T | undefined {
  let compiled: z.ZodType<T> | undefined;
  return value => {
    compiled ??= z.compile(schema);
    return compiled.safeParse(value).data;
  };
}

// Raft log entries are numerous, so they are validated by hand instead of with a schema.

/**
 * The fields of a plain object; undefined for anything else. Never use the result as a map with keys that a peer
 * chooses.
 */
export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> | undefined {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? (value as Readonly<Record<string, unknown>>)
    : undefined;
}

export function isActor(value: unknown): value is string {
  return typeof value === 'string' && value !== '' && value.length <= MAX_ACTOR_LENGTH;
}

/** An integer in [0, limit). */
export function isBelow(value: unknown, limit: number): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 && value < limit;
}
