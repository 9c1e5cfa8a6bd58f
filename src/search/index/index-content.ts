import type { Steps } from '../../lib/steps.ts';
import { COST, type Pace } from '../../lib/time-slices.ts';
import type { PageTable } from '../../types/collections/pages/page-table.ts';
import type { FieldValues, IndexedDocument } from '../documents/document-reader.ts';
import { asPoint } from '../point.ts';
import type { Field } from '../schema/field.ts';
import type { Schema } from '../schema/schema.ts';
import type { Stemmer } from '../text/stems.ts';
import { lowerCase, trimBytes } from '../text/unicode.ts';
import { areSame, heapBytesOf } from '../value.ts';
import { type Blobs, VectorIndex } from '../vector/vector-index.ts';
import { Column } from './column.ts';
import { type DocumentRecord, DocumentTable } from './document-table.ts';
import { NumberIndex } from './number-index.ts';
import { TermIndex } from './term-index.ts';
import { TextIndex } from './text-index.ts';

const NO_DOCUMENT: DocumentRecord = ['', '', []];

/** The heap objects of an index and of each field, whatever the number of documents. */
const INDEX_BYTES = 7_168;
const FIELD_BYTES = 1_536;

export function normalizedTag({ flags }: Field, tag: string): string {
  return flags.has('CASESENSITIVE') ? tag : lowerCase(tag);
}

/**
 * The data structures of one index. They are B+ trees and columns outside the heap, so a large index costs no garbage
 * collection, and a deletion frees its memory at once.
 */
export class IndexContent {
  readonly schema: Schema;
  readonly pace: Pace;
  readonly documents: DocumentTable;
  readonly text: TextIndex;
  /** For `INDEXMISSING`. The terms are the names of fields. */
  readonly missing: TermIndex;
  readonly tags = new Map<Field, TermIndex>();
  /** For `NUMERIC` fields, and the latitudes of `GEO` fields. */
  readonly numbers = new Map<Field, NumberIndex>();
  /** For `NUMERIC` fields: each document's value, or NaN unless it has exactly one. */
  readonly columns = new Map<Field, Column>();
  readonly vectors = new Map<Field, VectorIndex>();
  /** All columns with a number for each document. */
  readonly #columns: readonly Column[];
  readonly #termIndexes: readonly TermIndex[];

  constructor(schema: Schema, pages: PageTable, stemmer: Stemmer, pace: Pace) {
    this.schema = schema;
    this.pace = pace;
    this.documents = new DocumentTable(pages);
    this.text = new TextIndex(schema, pages, stemmer, pace);
    this.missing = new TermIndex(pages);
    for (const field of schema.fields) {
      if (field.type === 'NUMERIC') this.columns.set(field, new Column());
      if (field.flags.has('NOINDEX') || field.type === 'TEXT') continue;
      if (field.vector !== undefined) this.vectors.set(field, new VectorIndex(field.vector));
      else if (field.type === 'TAG') this.tags.set(field, new TermIndex(pages));
      else this.numbers.set(field, new NumberIndex(pages));
    }
    const { documents, text } = this;
    const common = [documents.slots, documents.versions, documents.scores, ...text.columns];
    this.#columns = [...common, ...this.columns.values()];
    this.#termIndexes = [text.terms, this.missing, ...this.tags.values()];
  }

  /** The memory beside the pages of the trees. */
  get unpagedBytes(): number {
    let bytes = INDEX_BYTES + FIELD_BYTES * this.schema.fields.length + this.sumOfVectors('bytes');
    for (const column of this.#columns) bytes += column.bytes;
    for (const terms of this.#termIndexes) bytes += terms.columnBytes;
    return bytes;
  }

  sumOfVectors(measure: 'bytes' | 'backlog' | 'changes'): number {
    let total = 0;
    for (const vectors of this.vectors.values()) total += vectors[measure];
    return total;
  }

  valuesOf(id: number, { position }: Field): NonNullable<FieldValues> {
    const record = this.documents.recordOf(id);
    this.pace.add(COST.lookup + heapBytesOf(record));
    return record[2][position] ?? [];
  }

  /** Adds, changes or removes a document. The steps must be run to their end before any other use of the index. */
  *update(key: string, document: IndexedDocument | undefined): Steps<void> {
    const known = this.documents.idOf(key);
    if (known === undefined && document === undefined) return;
    const id = known ?? this.documents.add(key);
    const before = known === undefined ? NO_DOCUMENT : this.documents.recordOf(id);
    const after = document === undefined ? NO_DOCUMENT : this.#recordOf(key, document);
    if (document === undefined) this.documents.delete(key, id);
    else this.documents.put(id, after, document);

    let hasNewText = before[1] !== after[1];
    for (let i = 0; i < this.schema.fields.length; i++) {
      const field = this.schema.fields[i]!;
      const [old, values] = [before[2][i], document?.fields[i]];
      if (field.flags.has('INDEXMISSING')) this.missing[values === null ? 'add' : 'remove'](field.name, id);
      if (field.type === 'VECTOR') this.vectors.get(field)!.set(id, blobsOf(values));
      else if (areSame(old, values)) continue;
      else if (field.type === 'TEXT') hasNewText = true;
      else {
        this.columns.get(field)?.set(id, values?.length === 1 ? (values[0] as number) : Number.NaN);
        const kept = old?.every((value, at) => value === values?.[at]) ? old.length : 0;
        if (old && kept === 0) yield* this.#post('remove', field, old, id);
        if (values) yield* this.#post('add', field, values.slice(kept), id);
      }
    }
    if (hasNewText && this.text.fields.length > 0) yield* this.text.update(id, before, after);
    if (id >= this.documents.idLimit) this.#trim(this.documents.idLimit);
  }

  #trim(idLimit: number): void {
    for (const column of this.#columns) column.trim(idLimit);
    for (const vectors of this.vectors.values()) vectors.trim(idLimit);
  }

  /** A vector index has its own copy of the vectors. */
  #recordOf(key: string, { language, fields }: IndexedDocument): DocumentRecord {
    return [key, language, fields.map((values, i) => (this.schema.fields[i]!.type === 'VECTOR' ? null : values))];
  }

  *#post(change: 'add' | 'remove', field: Field, values: NonNullable<FieldValues>, id: number): Steps<void> {
    const [tags, numbers] = [this.tags.get(field), this.numbers.get(field)];
    for (let i = 0; i < values.length; i++) {
      const value = values[i]!;
      numbers?.[change](typeof value === 'number' ? value : asPoint(value)!.latitude, id);
      if (this.pace.spend(COST.lookup)) yield;
      if (tags === undefined || typeof value !== 'string') continue;
      for (let start = 0, end = 0; end < value.length || start === 0; start = end + 1) {
        end = field.separator === '' ? -1 : value.indexOf(field.separator, start);
        if (end < 0) end = value.length;
        const tag = field.separator === '' ? value : trimBytes(value.slice(start, end));
        if (tag !== '' || field.flags.has('INDEXEMPTY')) tags[change](normalizedTag(field, tag), id);
        if (this.pace.spend(COST.lookup)) yield;
      }
    }
  }

  releasePages(): void {
    for (const part of [this.documents, ...this.#termIndexes, ...this.numbers.values()]) part.release();
  }

  /** Frees the memory beside the pages. */
  dispose(): void {
    this.#trim(0);
    for (const vectors of this.vectors.values()) vectors.dispose();
  }
}

/** A document may have a million vectors, which would fill the heap as Buffers. */
function blobsOf(values: FieldValues | undefined): Blobs {
  return { length: values?.length ?? 0, at: i => Buffer.from(values![i] as string, 'latin1') };
}
