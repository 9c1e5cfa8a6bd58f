import { sum } from '../lib/sum.ts';
import { RdbFormatError } from '../protocol/rdb/rdb-error.ts';
import { hashTagOf, slotOf } from '../protocol/redis/slots.ts';
import { MAX_COLLECTION_KEY_BYTES, MAX_FIELD_BYTES, MAX_FIELDS } from '../records/crdt/limits.ts';
import { CRDT_TYPES, isModuleType, type ValueType } from '../storage/records/value-type.ts';
import { JSON_TYPE_NAME } from '../types/json/document.ts';
import { BrokenCollectionError } from './backup/stored-collection.ts';
import { uniqueKey } from './fenced-writer.ts';
import type { Request } from './redis-client/resp-client.ts';
import { createInSteps } from './restore/missing-collection.ts';
import { fitScript, unlessExists } from './restore/only-missing.ts';
import { bytesOfStep, type Step, transaction } from './restore/restore-step.ts';
import { type RestoreTarget, SMALL_STEP_BYTES, StepTooLarge } from './restore/restore-target.ts';
import type { KeyRequest } from './stream-requests.ts';
import {
  type ChunkedValue,
  dividedDocument,
  lengthOfArgs,
  lengthOfRequest,
  longString,
  MAX_ARGUMENT_BYTES,
  type ValuePart,
  wholeDocument,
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

function countOf(type: ValueType): KeyRequest {
  return key => [isModuleType(type) ? 'EXISTS' : COUNT[type], key];
}

/** The reason given for an empty collection. */
export const NO_ELEMENTS = 'it has no elements';

/** Why a value was not set. The key is unchanged, unless it was evicted. */
export interface RestoreFailure {
  /** `broken` if reading the value threw a `BrokenCollectionError`, `unfit` if the keyspace cannot hold it. */
  readonly kind: 'broken' | 'unfit';
  readonly reason: string;
}

/** Ends the transfer of a large value whose key is to be kept. */
class KeyExists extends Error {}

/**
 * Sets values that may be too large for one command. In a strong keyspace, clients never see a partial value: a small
 * one is set in one transaction, and a larger one is built under a temporary key and then renamed. In other keyspaces
 * neither is atomic, so a collection is built in place.
 */
export class ValueRestorer {
  readonly #target: RestoreTarget;
  readonly #keepsExisting: boolean;
  readonly #prefix = uniqueKey();
  /** The key that is being restored. */
  #key: Uint8Array = new Uint8Array();
  /** The number of elements added to the temporary key. */
  #count = 0;
  /** How many of them are hash fields that expire. */
  #expiring = 0;
  /** The parts that the placeholder field has counted: all from the first one with a field that expires. */
  #countedParts = 0;
  #hasGrown = false;
  #isDocument = false;

  /** @param keepsExisting whether a key that exists is left alone instead of replaced. */
  constructor(target: RestoreTarget, keepsExisting = false) {
    this.#target = target;
    this.#keepsExisting = keepsExisting;
  }

  /** A sharded keyspace renames a key only within its slot. */
  get #temporary(): string {
    return `${this.#prefix}${hashTagOf(slotOf(this.#key))}`;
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
    this.#key = key;
    try {
      for (const form of this.#formsOf(value)) {
        try {
          return await this.#restoreAs(key, form, expiryAtMs);
        } catch (error) {
          if (!(error instanceof StepTooLarge)) throw error;
          await this.#deleteTemporary();
        }
      }
      return { kind: 'unfit', reason: 'values that need more working memory than the nodes have' };
    } catch (error) {
      if (error instanceof KeyExists) return void this.#target.countExisting();
      if (error instanceof BrokenCollectionError || error instanceof RdbFormatError) await this.#deleteTemporary();
      if (!(error instanceof BrokenCollectionError)) throw error;
      return { kind: 'broken', reason: error.message };
    }
  }

  /** The ways to send a value, the fastest first. Only the nodes know which requests are too large for them. */
  *#formsOf(value: Uint8Array | ChunkedValue): Generator<Uint8Array | ChunkedValue> {
    const target = this.#target;
    if (!target.keyspace.isStrong) yield value;
    else if (value instanceof Uint8Array) {
      if (target.takesLongStrings || value.length <= MAX_ARGUMENT_BYTES) yield value;
      yield longString(value);
    } else if (value.document === undefined) yield value;
    else {
      const chunks = value.document();
      if (lengthOfArgs(chunks) <= target.maxDocumentBytes()) yield wholeDocument(chunks);
      yield dividedDocument(chunks);
    }
  }

  async #restoreAs(
    key: Uint8Array,
    value: Uint8Array | ChunkedValue,
    expiryAtMs: number | undefined,
  ): Promise<RestoreFailure | undefined> {
    const { isStrong, hasDefaultTtl } = this.#target.keyspace;
    const persist: Request[] = hasDefaultTtl && expiryAtMs === undefined ? [['PERSIST', key]] : [];
    if (value instanceof Uint8Array) {
      const set = ['SET', key, value, ...(expiryAtMs === undefined ? [] : ['PXAT', String(expiryAtMs)])];
      if (persist.length > 0) await this.#target.add(this.#creating([set, ...persist]));
      else if (!this.#keepsExisting) await this.#target.add({ requests: [set], completesKey: true });
      else await this.#target.add({ requests: [[...set, 'NX']], completesKey: true, replyIfExists: null });
      return undefined;
    }
    const expiry: Request[] = expiryAtMs === undefined ? persist : [['PEXPIREAT', key, String(expiryAtMs)]];
    if (!isStrong) return this.#restoreInPlace(key, value, expiry);
    await this.#restoreAtomically(key, value, expiry);
    return undefined;
  }

  /** The step that gives the key its whole value. @param others further keys of the commands. */
  #creating(commands: readonly Request[], ...others: readonly string[]): Step {
    if (this.#keepsExisting) return unlessExists(this.#key, commands, ...others);
    return { requests: transaction(...commands), completesKey: true };
  }

  async #deleteTemporary(): Promise<void> {
    if (!this.#target.keyspace.isStrong) return;
    await this.#target.addInOrder({ requests: [['DEL', this.#temporary]], completesKey: false });
  }

  /** Every part sets the expiry, because the key may expire or this process may be stopped between two parts. */
  async #restoreInPlace(
    key: Uint8Array,
    value: ChunkedValue,
    expiry: readonly Request[],
  ): Promise<RestoreFailure | undefined> {
    const parts = await partsWithinLimits(key, value, this.#target);
    if ('kind' in parts) return parts;
    const elements = sum(parts.map(part => part.elements));
    if (this.#keepsExisting && elements > MAX_FIELDS) return this.#createInSteps(key, value.type, parts, expiry);
    if (this.#keepsExisting) {
      const commands = parts.flatMap(part => part.requests.map(request => request(key)));
      await this.#target.add(unlessExists(key, [...commands, ...expiry]));
      return undefined;
    }
    // If a part is too large, it is refused before the key has changed.
    const largestFirst = parts.toSorted((a, b) => lengthOfRequest(b.requests[0]!) - lengthOfRequest(a.requests[0]!));
    const steps = largestFirst.map((part, i): Step => {
      const deletion: Request[] = i === 0 ? [['DEL', key]] : [];
      const requests = transaction(...deletion, ...part.requests.map(request => request(key)), ...expiry);
      return { requests, completesKey: i === parts.length - 1 };
    });
    if (steps.length === 1) await this.#target.add(steps[0]!);
    else if (!this.#target.keyspace.evicts) for (const step of steps) await this.#target.addInOrder(step);
    else return this.#buildInCache(key, value.type, steps, elements);
    return undefined;
  }

  async #createInSteps(
    key: Uint8Array,
    type: ValueType,
    parts: readonly ValuePart[],
    expiry: readonly Request[],
  ): Promise<RestoreFailure | undefined> {
    const count = String(countOf(type)(key)[0]);
    const outcome = await createInSteps(this.#target, { key, parts, expiry, count }, LEFTOVER_MS);
    if (outcome === 'exists') this.#target.countExisting();
    if (outcome !== 'replaced') return undefined;
    return { kind: 'unfit', reason: 'collections that are deleted, evicted or replaced before they are complete' };
  }

  /** After an eviction between two steps, the later ones create a collection that lacks elements. */
  async #buildInCache(
    key: Uint8Array,
    type: ValueType,
    steps: readonly Step[],
    elements: number,
  ): Promise<RestoreFailure | undefined> {
    const count = countOf(type)(key);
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
    { type, parts, count }: ChunkedValue,
    expiry: readonly Request[],
  ): Promise<void> {
    this.#isDocument = type === JSON_TYPE_NAME;
    this.#count = 0;
    this.#expiring = 0;
    this.#countedParts = 0;
    this.#hasGrown = false;
    const last = await this.#growAllButLast(parts);
    if (!this.#hasGrown) {
      const commands = [['DEL', key], ...last.requests.map(request => request(key)), ...expiry];
      const step = this.#creating(commands);
      // A larger write could be refused after the deletion has run.
      const isSmall = bytesOfStep(step) <= SMALL_STEP_BYTES;
      if (isSmall && (!this.#keepsExisting || fitScript(commands))) return this.#target.add(step);
    }
    await this.#grow(last);
    await this.#checkCount(type, count);
    const placeholder: Request[] = this.#expiring > 0 ? [['HDEL', key, this.#temporary]] : [];
    const commands = [['RENAME', this.#temporary, key], ['PERSIST', key], ...placeholder, ...expiry];
    await this.#target.addInOrder({ ...this.#creating(commands, this.#temporary), runsOnce: true });
    // Ends the run of steps that are not idempotent.
    await this.#target.add({ requests: [['DEL', this.#temporary]], completesKey: false });
  }

  /** Adds all parts except the last to the temporary key. @returns the last part. */
  async #growAllButLast(parts: ChunkedValue['parts']): Promise<ValuePart> {
    let last: ValuePart | undefined;
    let failure: Error | undefined;
    for await (const part of parts) {
      try {
        if (last !== undefined && failure === undefined) await this.#grow(last);
      } catch (error) {
        // The next key of a file begins after the remaining parts, so they must still be read.
        if (!(error instanceof StepTooLarge || error instanceof BrokenCollectionError)) throw error;
        failure = error;
      }
      last = part;
    }
    if (failure !== undefined) throw failure;
    if (last === undefined) throw new BrokenCollectionError(NO_ELEMENTS);
    return last;
  }

  async #grow({ requests: added, elements, expiring = 0, isHuge }: ValuePart): Promise<void> {
    // This only saves the time and memory of a second copy. The last step tests for the key again.
    if (this.#keepsExisting && !this.#hasGrown && (await this.#target.request(['EXISTS', this.#key])) === 1)
      throw new KeyExists();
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
    await this.#target.addInOrder({
      requests,
      key,
      completesKey: false,
      runsOnce: true,
      mayBeTooLarge: this.#isDocument,
    });
  }

  /** Pages of different ages may repeat elements, and the key may have been evicted, or have expired. */
  async #checkCount(type: ValueType, count = countOf(type)): Promise<void> {
    const found = await this.#target.request(count(this.#temporary), this.#temporary);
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
 * oversized element only partway through, so all parts are validated before the first is sent.
 */
export async function partsWithinLimits(
  key: Uint8Array,
  value: ChunkedValue,
  { db }: Pick<RestoreTarget, 'db'>,
): Promise<readonly ValuePart[] | RestoreFailure> {
  const parts: ValuePart[] = [];
  let violation = keyViolation(key, value.type);
  try {
    for await (const part of value.parts) {
      violation ??= elementViolation(part);
      if (violation === undefined) parts.push(part);
    }
  } catch (error) {
    if (!(error instanceof BrokenCollectionError)) throw error;
    return { kind: 'broken', reason: error.message };
  }
  if (violation !== undefined) return { kind: 'unfit', reason: `${violation} for keyspace ${db}, which is not strong` };
  return parts.length === 0 ? { kind: 'broken', reason: NO_ELEMENTS } : parts;
}

function keyViolation(key: Uint8Array, type: ValueType): string | undefined {
  if (isModuleType(type)) return `values of the module type ${type}`;
  if (!CRDT_TYPES.some(each => each === type)) return 'lists and streams';
  if (key.length <= MAX_COLLECTION_KEY_BYTES) return undefined;
  return `collections with a key of more than ${MAX_COLLECTION_KEY_BYTES} bytes`;
}

function elementViolation({ longestName = 0 }: ValuePart): string | undefined {
  if (longestName <= MAX_FIELD_BYTES) return undefined;
  return `collections with a field or member of more than ${MAX_FIELD_BYTES} bytes`;
}
