import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import { AFFECTS_LATER } from '../../commands/transactions/multi-exec.ts';
import { totalLength } from '../../lib/sum.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { MAX_FIELDS, MAX_KEYS_OF_TRANSACTION } from '../../records/crdt/limits.ts';

/*
 * Outside of strong keyspaces, a `MULTI` is one transaction for each of its slots. Each starts at the position of its
 * first command, or earlier. A command on several slots runs on its own, between the transactions of those slots.
 *
 *     queued      SET a 0   SET b 0   INCR a   PUBLISH c m   INCR b   MGET b z   DEL a   DEL b
 *     slot of a  [SET a 0             INCR a                                     DEL a]
 *     slot of b            [SET b 0                          INCR b]                    [DEL b]
 *     this node                                PUBLISH c m            MGET b z
 */

/** The commands of one transaction. */
export class Part {
  /** Undefined while none of the commands has a key. */
  slot: number | undefined;
  readonly commands: (readonly Buffer[])[] = [];
  keyCount = 0;
  argumentCount = 0;
  bytes = 0;
  /** The position of the last command that must have started before it. */
  after = -1;
}

export interface MultiPlan {
  /** The transaction of each command; undefined if it runs on its own. */
  readonly parts: readonly (Part | undefined)[];
  /** The positions of the commands that are not in their transaction, but run on this node once it has succeeded. */
  readonly followers: ReadonlySet<number>;
  readonly hasOneSlot: boolean;
}

interface Rules {
  /** The largest request. */
  readonly maxBytes: number;
  /** Whether the keyspace shows a connection's writes in their order, also across slots. */
  readonly isCausal: boolean;
  mayPublish(command: RegisteredCommand, args: readonly Buffer[]): boolean;
  isDenied(command: RegisteredCommand, args: readonly Buffer[]): boolean;
}

const [NO_SLOT, SEVERAL_SLOTS] = [-1, -2];

const CHANGES_SETTINGS = new Set([
  ...AFFECTS_LATER,
  ...['select', 'coterie|consistency', 'coterie|deadline', 'coterie|session', 'script|load', 'script|flush'],
]);

export function planMulti(commands: readonly (readonly Buffer[])[], rules: Rules): MultiPlan {
  const { maxBytes, isDenied } = rules;
  const slots = commands.map(slotOfCall);
  const firstSlot = slots.find(slot => slot !== NO_SLOT);
  const hasOneSlot = slots.every(slot => slot === NO_SLOT || slot === firstSlot);
  const followers = new Set<number>();
  const open = new Map<number, Part>();
  /** Commands without keys join the previous command's transaction, or else the next one's. */
  let last = new Part();
  const place = (args: readonly Buffer[], i: number): Part | undefined => {
    const [command, slot, bytes] = [knownCommand(args)!, slots[i]!, totalLength(args)];
    const keys = command.keyIndexes(args);
    const mayUseAnySlot = command.isOnScripts && command.hasKeys && slot === NO_SLOT && !hasOneSlot;
    if (slot === SEVERAL_SLOTS || mayUseAnySlot || concernsAllSlots(command)) {
      if (slot !== SEVERAL_SLOTS) open.clear();
      for (const index of keys) open.delete(slotOf(args[index]!));
      last = new Part();
      return undefined;
    }
    if (command.inSlotTransaction === 'never' || command.fullName === 'script|exists' || isDenied(command, args)) {
      if (last.slot === undefined && !command.isPublication) return undefined;
      followers.add(i);
      return last;
    }
    if (slot !== NO_SLOT) {
      const part = open.get(slot);
      // A pipeline that a client library has wrapped in `MULTI` may have any length, and is not atomic as a whole.
      const fits =
        part !== undefined &&
        (hasOneSlot ||
          (part.keyCount + keys.length <= MAX_KEYS_OF_TRANSACTION &&
            part.argumentCount + args.length <= 2 * MAX_FIELDS &&
            part.bytes + bytes <= maxBytes));
      last = fits ? part : last.slot === undefined ? last : new Part();
      last.slot = slot;
      open.set(slot, last);
    }
    last.commands.push(args);
    last.keyCount += keys.length;
    last.argumentCount += args.length;
    last.bytes += bytes;
    return last;
  };
  // A command on one key is atomic by itself, and faster that way.
  const isNeeded = ({ slot, commands: own, keyCount }: Part): boolean =>
    slot !== undefined && (own.length > 1 || keyCount > 1 || followers.size > 0);
  const parts = commands.map(place).map(part => (part && isNeeded(part) ? part : undefined));
  const plan = { parts, followers, hasOneSlot };
  orderParts(commands, slots, plan, rules);
  return plan;
}

/** Sets `Part.after`. A transaction may overtake only commands on the keys of other slots, and none if it may publish. */
function orderParts(
  commands: readonly (readonly Buffer[])[],
  slots: readonly number[],
  { parts, followers }: MultiPlan,
  { isCausal, mayPublish }: Rules,
): void {
  const mayBeCausal = isCausal || commands.some(args => knownCommand(args)!.fullName === 'select');
  const firstOf = new Map<Part, number>();
  const lastOnSlot = new Map<number, number>();
  let barrier = -1;
  for (const [i, args] of commands.entries()) {
    const [command, part, slot] = [knownCommand(args)!, parts[i], slots[i]!];
    if (part !== undefined) {
      if (!firstOf.has(part)) {
        firstOf.set(part, i);
        part.after = Math.max(barrier, lastOnSlot.get(part.slot!) ?? -1);
      }
      if (mayPublish(command, args)) part.after = firstOf.get(part)! - 1;
      if (followers.has(i)) barrier = i;
      lastOnSlot.set(part.slot!, i);
    } else if (slot === NO_SLOT || mayBeCausal || concernsAllSlots(command)) barrier = i;
    else for (const index of command.keyIndexes(args)) lastOnSlot.set(slotOf(args[index]!), i);
  }
}

function concernsAllSlots({ definition: { scope }, fullName }: RegisteredCommand): boolean {
  return scope === 'keyspace' || scope === 'all-keyspaces' || CHANGES_SETTINGS.has(fullName);
}

function slotOfCall(args: readonly Buffer[]): number {
  const command = knownCommand(args)!;
  const keys = command.inSlotTransaction === 'never' ? [] : command.keyIndexes(args);
  if (keys.length === 0) return NO_SLOT;
  const slot = slotOf(args[keys[0]!]!);
  return keys.every((index, i) => i === 0 || slotOf(args[index]!) === slot) ? slot : SEVERAL_SLOTS;
}
