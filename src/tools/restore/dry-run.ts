import type { ChunkedValue } from '../value-parts.ts';
import { partsWithinLimits, type RestoreFailure } from '../value-restorer.ts';
import type { RestoreTarget } from './restore-target.ts';

/** Takes the place of a `ValueRestorer`, and only asks the cluster whether it has each key. */
export class DryRun {
  readonly #target: RestoreTarget;
  readonly #keepsExisting: boolean;

  /** @param target one without a fence, which would write keys of its own. */
  constructor(target: RestoreTarget, keepsExisting: boolean) {
    this.#target = target;
    this.#keepsExisting = keepsExisting;
  }

  /** One line for each keyspace: `keyspace 3 (strong): would add 512 keys, replace 2, keep 0`. */
  get report(): readonly string[] {
    const { restored, existing, keyspaces } = this.#target;
    return [...restored].map(([db, added]) => {
      const found = existing.get(db) ?? 0;
      const [replaced, kept] = this.#keepsExisting ? [0, found] : [found, 0];
      return `keyspace ${db} (${keyspaces.get(db)!.name}): would add ${added} keys, replace ${replaced}, keep ${kept}`;
    });
  }

  /** @throws Failure */
  async restore(key: Uint8Array, value: Uint8Array | ChunkedValue): Promise<RestoreFailure | undefined> {
    const target = this.#target;
    if (!target.keyspace.isStrong && !(value instanceof Uint8Array)) {
      const parts = await partsWithinLimits(key, value, target);
      if ('kind' in parts) return parts;
    }
    await target.add({ requests: [['EXISTS', key]], completesKey: true, replyIfExists: 1 });
    return undefined;
  }
}
