import type { Digest } from '../../storage/merkle/contribution.ts';
import { idOfName } from './field-names.ts';

/** A live field and the digest of its version. */
export interface FieldVersion {
  readonly name: Uint8Array;
  readonly digest: Digest;
}

/** The bucket count of a large collection. */
export const MAX_BUCKETS = 256;

/** The heap of a field, without its name. */
const FIELD_BYTES = 300;

/** Keeps buckets at about 40 fields or fewer. */
export function bucketCountFor(fields: number): number {
  if (fields <= 32) return 1;
  return fields <= 512 ? 16 : MAX_BUCKETS;
}

/**
 * A one-level Merkle tree of a collection's fields. Replicas compare bucket digests, then the fields of differing
 * buckets.
 */
export class FieldBuckets {
  /** By `idOfName` of the fields' names. */
  readonly #buckets: readonly Map<string, FieldVersion>[];
  readonly #words: Uint32Array;
  #bytes = 0;

  constructor(count: number) {
    this.#buckets = Array.from({ length: count }, () => new Map());
    this.#words = new Uint32Array(2 * count);
  }

  get bytes(): number {
    return this.#bytes;
  }

  get digests(): readonly Digest[] {
    return this.#buckets.map((_, bucket) => [this.#words[2 * bucket]!, this.#words[2 * bucket + 1]!]);
  }

  /** @param hash the hash of the field's record. @param digest undefined for a deleted field. */
  set(name: Uint8Array, hash: number, digest: Digest | undefined): void {
    const bucket = hash % this.#buckets.length;
    const fields = this.#buckets[bucket]!;
    const text = idOfName(name);
    for (const toggled of [fields.get(text)?.digest, digest]) {
      this.#words[2 * bucket]! ^= toggled?.[0] ?? 0;
      this.#words[2 * bucket + 1]! ^= toggled?.[1] ?? 0;
    }
    const { size } = fields;
    if (digest === undefined) fields.delete(text);
    else fields.set(text, { name: Buffer.from(name), digest });
    this.#bytes += (fields.size - size) * (FIELD_BYTES + name.length + text.length);
  }

  /** The buckets whose digests differ from another replica's, and their fields. */
  differingFrom(digests: readonly Digest[]): DifferingBuckets {
    const buckets = this.digests.flatMap((digest, bucket) => (isSameDigest(digest, digests[bucket]) ? [] : bucket));
    return { buckets, fields: buckets.flatMap(bucket => [...this.#buckets[bucket]!.values()]) };
  }

  /** The names of the fields that only one of the two replicas has, or that they have in different versions. */
  unmatchedIn({ buckets, fields }: DifferingBuckets): readonly Uint8Array[] {
    const unmatched = new Map(buckets.flatMap(bucket => [...(this.#buckets[bucket] ?? [])]));
    for (const field of fields) {
      const text = idOfName(field.name);
      if (isSameDigest(field.digest, unmatched.get(text)?.digest)) unmatched.delete(text);
      else unmatched.set(text, field);
    }
    return [...unmatched.values()].map(({ name }) => name);
  }
}

/** A replica's response to the bucket digests of another. */
export interface DifferingBuckets {
  readonly buckets: readonly number[];
  readonly fields: readonly FieldVersion[];
}

export function isSameDigest(a: Digest | undefined, b: Digest | undefined): boolean {
  return a?.[0] === b?.[0] && a?.[1] === b?.[1];
}
