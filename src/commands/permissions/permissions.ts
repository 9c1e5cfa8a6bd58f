import type { CommandSpec } from '../syntax/description.ts';
import { DENIAL_REASONS, type Denial } from './denial.ts';
import { READ } from './patterns.ts';
import type { Selector } from './selector.ts';

/** A user's permissions: the union of its selectors. */
export class Permissions {
  /** The first is the root selector: the rules outside of parentheses. */
  readonly selectors: readonly [Selector, ...Selector[]];
  /** Whether everything is allowed. Check this first, as a fast path. */
  readonly isUnrestricted: boolean;
  /** The canonical form of the rules. */
  readonly text: string;

  /** @param selectors must not be modified afterwards. */
  constructor(selectors: readonly [Selector, ...Selector[]]) {
    this.selectors = selectors;
    this.isUnrestricted = selectors.some(selector => selector.isUnrestricted);
    this.text = selectors.map((selector, i) => (i === 0 ? selector.describe() : `(${selector.describe()})`)).join(' ');
  }

  /**
   * Returns the denial of the selector that comes closest to allowing the call, or undefined if it is allowed.
   *
   * @param db the connection's database; undefined to skip that check.
   */
  denialOf(command: CommandSpec, args: readonly Buffer[], db: number | undefined): Denial | undefined {
    let nearest: Denial | undefined;
    for (const selector of this.selectors) {
      const denial = selector.denialOf(command, args, db);
      if (denial === undefined) return undefined;
      if (nearest === undefined || isNearer(denial, nearest)) nearest = denial;
    }
    return nearest;
  }

  hasChannel(name: Buffer, isPattern: boolean): boolean {
    return this.selectors.some(selector => selector.hasChannel(name, isPattern));
  }

  /** Whether a command that observes other clients, such as `MONITOR`, may show activity in this database. */
  mayObserve(db: number, command: CommandSpec, args: readonly Buffer[]): boolean {
    return this.selectors.some(selector => selector.hasDatabase(db) && selector.commands.has(command, args));
  }

  /** Whether a subscription to this channel or pattern may receive the keyspace events of this database. */
  mayReceiveEvents(db: number, name: Buffer, isPattern: boolean): boolean {
    return this.selectors.some(selector => selector.hasDatabase(db) && selector.hasChannel(name, isPattern));
  }

  /** Whether the user has this access to all keys with the prefix, which is in latin1. */
  hasPrefix(db: number, prefix: string, access: number): boolean {
    return this.selectors.some(selector => selector.hasDatabase(db) && selector.keys.allowPrefix(prefix, access));
  }

  hasKey(db: number, key: Buffer, access: number): boolean {
    return this.selectors.some(selector => selector.hasDatabase(db) && selector.keys.allow(key, access));
  }

  mayRead(db: number, key: Buffer): boolean {
    return this.hasKey(db, key, READ);
  }
}

function isNearer(a: Denial, b: Denial): boolean {
  return (DENIAL_REASONS.indexOf(a.reason) - DENIAL_REASONS.indexOf(b.reason) || a.index - b.index) > 0;
}
