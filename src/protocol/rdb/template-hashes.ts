import type { CollectionEncoding, RdbElement } from './encodings.ts';
import { listpackElements, readListpack } from './packed-collections.ts';
import { RdbFormatError, UnsupportedError } from './rdb-error.ts';
import type { RdbInput } from './rdb-input.ts';

/*
 * Since Redis 8.10, hashes can share their field names in a template. A file defines each template before the keys,
 * and a `DUMP` payload includes its own. By type byte:
 *
 *     29   names · listpack of an ID and the values        30   listpack of the template's ID and the values
 *     31   names · each value                              32   the template's ID · each value
 *
 *     names   0 · listpack, or 1 · count · each name
 */

/** The first RDB version with templates. */
export const TEMPLATE_VERSION = 15;

/** The field names of each template of a file, by ID. */
export type HashTemplates = ReadonlyMap<number, readonly Buffer[]>;

/** The fields of a value that includes its template are counted in one time slice. */
const MAX_INCLUDED_FIELDS = 1 << 20;

type ReadFields = (input: RdbInput, templates: HashTemplates | undefined) => Iterable<RdbElement>;

const READERS: Readonly<Record<number, ReadFields>> = {
  29: input => fields(readNames(input).names, Iterator.from(readListpack(input)).drop(1)),
  30(input, templates) {
    const values = readListpack(input);
    return fields(namesOf(templates, Number(values.next().value?.toString('latin1', 0, 20))), values);
  },
  31(input) {
    const { names, count } = readNames(input);
    return fields(names, input.strings(count));
  },
  32(input, templates) {
    const names = namesOf(templates, input.length());
    return fields(names, input.strings(names.length));
  },
};

/** @returns undefined for any other type. */
export function templateHashEncoding(type: number, templates?: HashTemplates): CollectionEncoding | undefined {
  const read = READERS[type];
  return read && { type: 'hash', isCounted: false, readPart: input => read(input, templates) };
}

function namesOf(templates: HashTemplates | undefined, id: number): readonly Buffer[] {
  const names = templates?.get(id);
  if (names === undefined) throw new RdbFormatError(`the hash template ${id} is not defined`);
  return names;
}

function readNames(input: RdbInput): { readonly names: Iterable<Buffer>; readonly count: number } {
  const format = input.length();
  if (format > 1) throw new UnsupportedError(`format ${format} of hash templates is not supported`);
  const listpack = format === 0 ? input.string() : undefined;
  const count = listpack
    ? Iterator.from(listpackElements(listpack, input.assumesPadding))
        .take(MAX_INCLUDED_FIELDS + 1)
        .reduce(sum => sum + 1, 0)
    : input.length();
  if (count > MAX_INCLUDED_FIELDS)
    throw new UnsupportedError(`a hash template has at most ${MAX_INCLUDED_FIELDS} fields`);
  return { names: listpack ? listpackElements(listpack, input.assumesPadding) : input.strings(count), count };
}

function* fields(names: Iterable<Buffer>, values: Iterator<Buffer, unknown>): Generator<RdbElement> {
  for (const item of names) {
    const next = values.next();
    if (next.done) throw new RdbFormatError('a hash has fewer values than its template has fields');
    yield { item, value: next.value };
  }
  if (!values.next().done) throw new RdbFormatError('a hash has more values than its template has fields');
}
