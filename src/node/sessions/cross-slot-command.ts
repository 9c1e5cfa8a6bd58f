import type { KeyCopy, Transaction } from '../../commands/core/key-operation.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { needsStrong } from '../../commands/syntax/errors.ts';
import { forEachLimit } from '../../lib/for-each-limit.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { ENCODING } from '../../protocol/rdb/value-output.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { bulkIn, elementsIn, errorIn, integerIn } from '../../protocol/resp/encoded-reply.ts';
import { afterChanges } from '../../protocol/resp/partial-errors.ts';
import { VERSIONS } from '../../records/crdt/observed-fields.ts';
import { argumentsOf, type FollowUp, isRemoval, splitFollowUps } from '../../records/transactions/follow-ups.ts';
import { errorOf, type Outcome } from '../../storage/operations/outcome.ts';
import { NEVER } from '../../storage/records/record.ts';
import { WRONG_TYPE } from '../../storage/records/value-type.ts';

/** What a command on several slots needs from its connection. */
export interface CrossSlotHost {
  /** As in `Transactions`. */
  readonly hasFollowUps: boolean;
  /** Runs a transaction on the slot of its keys, or on this node if it has none. */
  run(transaction: Omit<Transaction, 'caller' | 'protocol'>, done: (outcome: Outcome) => void): void;
  /** The error if this node cannot hold copies of this size. */
  refusalToHold(bytes: number): string | undefined;
  /** The error if it cannot send them to another node. */
  refusalToSend(bytes: number): string | undefined;
}

/** The limit on slots that are read at once, so that an oversized command is rejected before all its keys are copied. */
const MAX_READS_IN_FLIGHT = 8;

/** The commands that remove values from a key which they have copied. The members that `SMOVE` removes have none. */
const MOVES_VALUES: ReadonlySet<string> = new Set(['rename', 'renamenx', 'zmpop']);

/**
 * A command whose keys have several slots. It is a transaction on the slot of the key that it writes, and carries copies
 * of the other keys, which have been read just before. So it is atomic on its destination.
 *
 *     SMOVE a b m     copy: DUMP a  →  execute: SMOVE on the slot of b, with the copy  →  follow up: SREM a m
 *
 * A follow-up removes only the versions that were copied, so it spares what other clients have written since.
 *
 * A command that only reads runs on this node, on copies of all its keys. So does one whose copies cannot be sent; the
 * change to its destination is then a follow-up too.
 */
export class CrossSlotCommand {
  readonly #host: CrossSlotHost;
  readonly #command: RegisteredCommand;
  readonly #args: readonly Buffer[];
  readonly #done: (outcome: Outcome) => void;
  readonly #copies: KeyCopy[] = [];
  /** `Transaction.observed` of each copy, by `keyName`. */
  readonly #observed = new Map<string, Buffer | undefined>();
  #bytes = 0;

  constructor(
    host: CrossSlotHost,
    command: RegisteredCommand,
    args: readonly Buffer[],
    done: (outcome: Outcome) => void,
  ) {
    this.#host = host;
    this.#command = command;
    this.#args = args;
    this.#done = done;
  }

  /** @param keys the distinct ones of the command. */
  start(keys: readonly Buffer[]): void {
    const [command, args] = [this.#command, this.#args];
    const named = command.destinationsOf(args).at(-1);
    const keysBeside = (key: Buffer | undefined): readonly Buffer[] =>
      key === undefined ? [] : keys.filter(each => slotOf(each) === slotOf(key));
    const uncopied = keysBeside(named);
    const sources = keys.filter(key => !uncopied.includes(key));
    this.#copy(sources, () => {
      // Applications build locks on it.
      if (command.name.startsWith('rename') && this.#copies[0]!.payload[0] === ENCODING.string)
        return this.#fail(needsStrong('RENAME of a string'));
      const exists = (key: Buffer): boolean => this.#copies.some(copy => copy.key === key && copy.payload.length > 0);
      // `ZMPOP` writes the first of its keys that exists.
      const own = named === undefined && command.isWrite ? keysBeside(keys.find(exists)) : uncopied;
      const error = this.#host.refusalToSend(this.#bytes);
      if (error === undefined) this.#execute(own);
      // As an overwrite, it would lose what other clients add meanwhile.
      else if (command.name === 'pfmerge') this.#fail(error);
      else this.#copy(uncopied, () => this.#execute([]));
    });
  }

  #copy(keys: readonly Buffer[], next: () => void): void {
    // Only `RENAME` and `COPY` pass an expiry on.
    const hasExpiry = this.#command.definition.group === 'generic';
    const hasVersions = this.#host.hasFollowUps && MOVES_VALUES.has(this.#command.name);
    const readsOf = (key: Buffer): readonly (readonly Buffer[])[] => [
      argumentsOf('dump', key),
      ...(hasExpiry ? [argumentsOf('pexpiretime', key)] : []),
      ...(hasVersions ? [argumentsOf('dump', key, VERSIONS)] : []),
    ];
    let error: string | undefined;
    const take = (ofSlot: readonly Buffer[], encoded: Buffer): string | undefined => {
      const replies = [...elementsIn(encoded)];
      for (const key of ofSlot) {
        const dump = replies.shift()!;
        if (errorIn(dump) !== undefined) return errorIn(dump);
        const expiryAtMs = hasExpiry ? Math.max(NEVER, integerIn(replies.shift()!)) : NEVER;
        if (hasVersions) this.#observed.set(keyName(key), bulkIn(replies.shift()!));
        this.#copies.push({ key, payload: bulkIn(dump) ?? NO_BYTES, expiryAtMs });
      }
      this.#bytes += encoded.length;
      return this.#host.refusalToHold(this.#bytes);
    };
    const read = (ofSlot: readonly Buffer[], release: () => void): void => {
      if (error !== undefined) return release();
      this.#host.run({ commands: ofSlot.flatMap(readsOf), isMulti: true, keys: ofSlot }, outcome => {
        error ??= outcome.status === 'replied' ? take(ofSlot, outcome.reply) : errorOf(outcome);
        release();
      });
    };
    const slots = [...Map.groupBy(keys, key => slotOf(key)).values()];
    forEachLimit(slots, MAX_READS_IN_FLIGHT, read, () => (error === undefined ? next() : this.#fail(error)));
  }

  #execute(keys: readonly Buffer[]): void {
    const copies = this.#copies.filter(({ key }) => !keys.includes(key));
    this.#host.run({ commands: [this.#args], isMulti: false, keys, copies }, outcome => {
      if (outcome.status !== 'replied') return this.#done(outcome);
      const { followUps, reply } = splitFollowUps(outcome.reply);
      this.#followUp(followUps, reply, keys.length > 0);
    });
  }

  /** Runs the commands in sequence, up to the first failure. */
  #followUp([args, ...rest]: readonly FollowUp[], reply: Buffer, hasWritten: boolean): void {
    if (args === undefined) return this.#done({ status: 'replied', reply, expiryAtMs: NEVER });
    const observed = isRemoval(args) ? this.#observed.get(keyName(args[1]!)) : undefined;
    this.#host.run({ commands: [args], isMulti: false, keys: [args[1]!], observed }, outcome => {
      const error = outcome.status === 'replied' ? errorIn(outcome.reply) : errorOf(outcome);
      // A value of another type has replaced the fields.
      if (error === undefined || (error === WRONG_TYPE && isRemoval(args))) this.#followUp(rest, reply, true);
      else this.#fail(hasWritten ? afterChanges(error) : error);
    });
  }

  #fail(error: string): void {
    this.#done({ status: 'refused', error });
  }
}
