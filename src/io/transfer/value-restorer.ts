import { MAX_COLLECTION_KEY_BYTES, MAX_FIELD_BYTES, MAX_FIELDS } from '../../keyspaces/crdt/limits.ts';
import { sum } from '../../lib/sum.ts';
import { hashTagOf, slotOf } from '../../protocol/redis/slots.ts';
import { CRDT_TYPES, isModuleType, type ValueType } from '../../storage/records/value-type.ts';
import { BrokenCollectionError } from '../backup/stored-collection.ts';
import type { Request } from '../redis-client/resp-client.ts';
import { uniqueKey } from './fenced-writer.ts';
import { type Step, transaction } from './restore/restore-step.ts';
import type { RestoreTarget } from './restore/restore-target.ts';
import {
  type ChunkedValue,
  jsonParts,
  lengthOfArgs,
  longString,
  MAX_ARGUMENT_BYTES,
  type ValuePart,
} from './value-parts.ts';

/** The TTL of the temporary key, in case the restore is interrupted. */
const LEFTOVER_MS = 3_600_000;

/** How often a collection is built in place, if it is evicted meanwhile. */
const MAX_BUILDS = 3;

const COUNT = {
  string: 'STRLEN',
  hash: 'HLEN',
  list: 'LLEN',
  set: 'SCARD',
  zset: 'ZCARD',
  stream: 'XLEN',
} as const;

function countCommandOf(type: ValueType): string {
  return isModuleType(type) ? 'EXISTS' : COUNT[type];
}

/** The reason given for an empty collection. */
export const NO_ELEMENTS = 'it has no elements';

/** Why a value was not set. The key is unchanged, unless it was evicted. */
export interface RestoreFailure {
  /** `broken` if reading the value threw a `BrokenCollectionError`, `unfit` if the keyspace cannot hold it. */
  readonly kind: 'broken' | 'unfit';
  readonly reason: string;
}

/**
 * Sets values that may be too large for one command. In a strong keyspace, clients never see a partial value: a small
 * one is set in one transaction, and a larger one is built under a temporary key and then renamed. In other keyspaces
 * neither is atomic, so a collection is built in place.
 */
export class ValueRestorer {
  readonly #target: RestoreTarget;
  readonly #prefix = uniqueKey();
  /** The slot of the key that is being restored. */
  #slot = 0;
  /** The number of elements added to the temporary key. */
  #count = 0;
  /** How many of them are hash fields that expire. */
  #expiring = 0;
  /** The parts that the placeholder field has counted: all from the first one with a field that expires. */
  #countedParts = 0;
  #hasGrown = false;

  constructor(target: RestoreTarget) {
    this.#target = target;
  }

  /** A sharded keyspace renames a key only within its slot. */
  get #temporary(): string {
    return `${this.#prefix}${hashTagOf(this.#slot)}`;
  }

  /**
   * @param expiryAtMs Unix milliseconds; undefined for a key without expiry.
   * @throws Failure
   */
  async restore(
    key: Uint8Array,
    value: Uint8Array | ChunkedValue,
    expiryAtMs: number | undefined,
  ): Promise<RestoreFailure | undefined> {
    const { isStrong, hasDefaultTtl } = this.#target.keyspace;
    const persist: Request[] = hasDefaultTtl && expiryAtMs === undefined ? [['PERSIST', key]] : [];
    if (value instanceof Uint8Array && (await this.#fitsOneCommand(value))) {
      if (persist.length === 0) await this.#target.setString(key, value, expiryAtMs);
      else await this.#target.add({ requests: transaction(['SET', key, value], ...persist), completesKey: true });
      return undefined;
    }
    const chunked = value instanceof Uint8Array ? longString(value) : value;
    const expiry: Request[] = expiryAtMs === undefined ? persist : [['PEXPIREAT', key, String(expiryAtMs)]];
    try {
      if (!isStrong) return await this.#restoreInPlace(key, chunked, expiry);
      await this.#restoreAtomically(key, chunked, expiry);
      return undefined;
    } catch (error) {
      if (!(error instanceof BrokenCollectionError)) throw error;
      if (isStrong) await this.#target.addInOrder({ requests: [['DEL', this.#temporary]], completesKey: false });
      return { kind: 'broken', reason: error.message };
    }
  }

  async #fitsOneCommand({ length }: Uint8Array): Promise<boolean> {
    if (!this.#target.keyspace.isStrong || this.#target.takesLongStrings) return true;
    return length <= MAX_ARGUMENT_BYTES && this.#target.accepts(length);
  }

  /** Every part sets the expiry, because the key may expire or this process may be stopped between two parts. */
  async #restoreInPlace(
    key: Uint8Array,
    value: ChunkedValue,
    expiry: readonly Request[],
  ): Promise<RestoreFailure | undefined> {
    const parts = await partsWithinLimits(key, value);
    if (typeof parts === 'string')
      return { kind: 'unfit', reason: `${parts} for keyspace ${this.#target.db}, which is not strong` };
    if (parts.length === 0) throw new BrokenCollectionError(NO_ELEMENTS);
    const steps = parts.map((part, i): Step => {
      const deletion: Request[] = i === 0 ? [['DEL', key]] : [];
      const requests = transaction(...deletion, ...part.requests.map(request => request(key)), ...expiry);
      return { requests, completesKey: i === parts.length - 1 };
    });
    if (steps.length === 1) await this.#target.add(steps[0]!);
    else if (!this.#target.keyspace.evicts) for (const step of steps) await this.#target.addInOrder(step);
    else return this.#buildInCache(key, value.type, steps, sum(parts.map(({ elements }) => elements)));
    return undefined;
  }

  /** After an eviction between two steps, the later ones create a collection that lacks elements. */
  async #buildInCache(
    key: Uint8Array,
    type: ValueType,
    steps: readonly Step[],
    elements: number,
  ): Promise<RestoreFailure | undefined> {
    const count: Request = [countCommandOf(type), key];
    for (let builds = 0; builds < MAX_BUILDS; builds++) {
      for (const step of steps) await this.#target.addInOrder({ ...step, completesKey: false });
      const found = Number(await this.#target.request(count));
      if (found > 0 && found < elements) continue;
      await this.#target.add({ requests: [count], completesKey: true });
      return undefined;
    }
    await this.#target.request(['DEL', key]);
    return { kind: 'unfit', reason: 'collections that are evicted before they are complete (see maxmemory)' };
  }

  async #restoreAtomically(
    key: Uint8Array,
    { type, parts, document }: ChunkedValue,
    expiry: readonly Request[],
  ): Promise<void> {
    this.#slot = slotOf(key);
    this.#count = 0;
    this.#expiring = 0;
    this.#countedParts = 0;
    this.#hasGrown = false;
    const chunks = document?.();
    const last = await this.#growAllButLast(
      chunks ? jsonParts(chunks, await this.#target.accepts(lengthOfArgs(chunks))) : parts,
    );
    if (!this.#hasGrown && !last.isHuge) {
      const requests = transaction(['DEL', key], ...last.requests.map(request => request(key)), ...expiry);
      return this.#target.add({ requests, completesKey: true });
    }
    await this.#grow(last);
    await this.#checkCount(type);
    const placeholder: Request[] = this.#expiring > 0 ? [['HDEL', key, this.#temporary]] : [];
    const requests = transaction(['RENAME', this.#temporary, key], ['PERSIST', key], ...placeholder, ...expiry);
    await this.#target.addInOrder({ requests, completesKey: true, runsOnce: true });
    // Ends the run of steps that are not idempotent.
    await this.#target.add({ requests: [['DEL', this.#temporary]], completesKey: false });
  }

  /** Adds all parts except the last to the temporary key. @returns the last part. */
  async #growAllButLast(parts: ChunkedValue['parts']): Promise<ValuePart> {
    let last: ValuePart | undefined;
    for await (const part of parts) {
      if (last !== undefined) await this.#grow(last);
      last = part;
    }
    if (last === undefined) throw new BrokenCollectionError(NO_ELEMENTS);
    return last;
  }

  async #grow({ requests: added, elements, expiring = 0, isHuge }: ValuePart): Promise<void> {
    if (isHuge && added.length > 1) {
      await this.#grow({ requests: added.slice(0, 1), elements, expiring });
      return this.#grow({ requests: added.slice(1), elements: 0 });
    }
    // This is the last moment at which the number of fields is exact.
    if (expiring > 0 && this.#expiring === 0 && this.#hasGrown) await this.#checkCount('hash');
    this.#expiring += expiring;
    this.#count += elements;
    this.#hasGrown = true;
    const key = this.#temporary;
    // A placeholder field keeps the key in existence even if all its other fields expire.
    const placeholder: Request[] = this.#expiring > 0 ? [['HINCRBY', key, key, '1']] : [];
    this.#countedParts += placeholder.length;
    const requests = transaction(...placeholder, ...added.map(request => request(key)), [
      'PEXPIRE',
      key,
      String(LEFTOVER_MS),
    ]);
    await this.#target.addInOrder({ requests, key, completesKey: false, runsOnce: true });
  }

  /** Pages of different ages may repeat elements, and the key may have been evicted, or have expired. */
  async #checkCount(type: ValueType): Promise<void> {
    const found = await this.#target.request([countCommandOf(type), this.#temporary]);
    const most = this.#count + Math.sign(this.#expiring);
    if (typeof found !== 'number' || found > most || found < most - this.#expiring)
      throw new BrokenCollectionError(`${this.#count} elements make a ${type} of ${found}`);
    if (this.#countedParts === 0) return;
    const parts = Number(await this.#target.request(['HGET', this.#temporary, this.#temporary]));
    if (parts !== this.#countedParts)
      throw new BrokenCollectionError(`its temporary key was evicted: it has ${parts} of ${this.#countedParts} parts`);
  }
}

/**
 * Reads a whole collection that is bound for a keyspace with CRDT collections. Such a keyspace would reject an
 * oversized collection only partway through, so all parts are validated before the first is sent.
 *
 * @returns the parts, or a description of the kind of collection that the keyspace rejects.
 */
async function partsWithinLimits(key: Uint8Array, value: ChunkedValue): Promise<readonly ValuePart[] | string> {
  const parts: ValuePart[] = [];
  let elements = 0;
  let violation = keyViolation(key, value.type);
  for await (const part of value.parts) {
    elements += part.elements;
    violation ??= elementViolation(elements, part);
    if (violation === undefined) parts.push(part);
  }
  return violation ?? parts;
}

function keyViolation(key: Uint8Array, type: ValueType): string | undefined {
  if (isModuleType(type)) return `values of the module type ${type}`;
  if (!CRDT_TYPES.some(each => each === type)) return 'lists and streams';
  if (key.length <= MAX_COLLECTION_KEY_BYTES) return undefined;
  return `collections with a key of more than ${MAX_COLLECTION_KEY_BYTES} bytes`;
}

function elementViolation(count: number, { longestName = 0, expiring = 0 }: ValuePart): string | undefined {
  if (expiring > 0) return 'hashes with fields that expire';
  if (count > MAX_FIELDS) return `collections of more than ${MAX_FIELDS} elements`;
  if (longestName <= MAX_FIELD_BYTES) return undefined;
  return `collections with a field or member of more than ${MAX_FIELD_BYTES} bytes`;
}
