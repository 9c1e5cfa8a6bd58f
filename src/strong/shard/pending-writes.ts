import { knownCommand } from '../../commands/execution/command-lookup.ts';
import type { Request } from '../../engine-host/strong-request.ts';
import { runAllSteps } from '../../lib/steps.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { Entry } from '../../raft/entry.ts';
import type { RaftView } from '../../raft/host/raft-member.ts';
import type { LogTime } from '../../types/dataset/execution-context.ts';
import type { ChangeFeed } from '../machine/change-feeds/change-feed.ts';
import { decodeBatch } from '../machine/requests/batch.ts';

/** Beyond these limits a round trip to the leader is cheaper than examining the entries. */
const MAX_ENTRIES = 16;
const MAX_ENTRY_BYTES = 64 << 10;

/** What an entry changes. */
interface Writes {
  readonly time: LogTime;
  readonly slots: ReadonlySet<number>;
}

/**
 * Decides whether reads may run ahead of entries that this member has but has not applied. Another member may already
 * have applied them and told a client, so the reads must not depend on them.
 */
export class PendingWrites {
  /** Null if the entry may change any key. */
  readonly #writes = new WeakMap<Entry, Writes | null>();

  /**
   * An entry also advances the log's time, and so expires keys that it does not name.
   *
   * @param applied the last entry that has been applied, and `time` its time.
   * @param feeds any write may append to their streams.
   * @returns the log's time at entry `last`; undefined if the reads conflict with an entry up to there.
   */
  timeFor(
    reads: readonly Request[],
    log: RaftView['log'],
    applied: number,
    last: number,
    time: LogTime,
    feeds: readonly ChangeFeed[],
  ): number | undefined {
    if (applied >= last) return time.ms;
    const read = last - applied <= MAX_ENTRIES && applied + 1 >= log.first ? slotsOf(reads) : undefined;
    if (read === undefined || feeds.some(({ stream }) => read.has(stream.slot))) return undefined;
    let { ms } = time;
    for (const entry of log.slice(applied + 1, last)) {
      if (entry.kind !== 'command') continue;
      const writes = this.#writes.getOrInsertComputed(entry, () => writesOf(entry.data));
      if (writes?.time.offsetMs !== time.offsetMs || [...read].some(slot => writes.slots.has(slot))) return undefined;
      ms = Math.max(ms, writes.time.ms);
    }
    return ms;
  }
}

function writesOf(entry: Uint8Array): Writes | null {
  if (entry.length > MAX_ENTRY_BYTES) return null;
  const { time, requests } = runAllSteps(decodeBatch(entry));
  const slots = slotsOf(requests.filter(({ isRead }) => !isRead));
  return slots === undefined ? null : { time, slots };
}

/** The slots that the requests access in any database; undefined if their arguments do not tell, as with a script. */
function slotsOf(requests: readonly Request[]): Set<number> | undefined {
  const slots = new Set<number>();
  for (const { commands, watched = [] } of requests) {
    for (const { key } of watched) slots.add(slotOf(key));
    for (const args of commands) {
      const command = knownCommand(args);
      const scope = command?.definition.scope;
      // The patterns of SORT name further keys.
      if ((scope !== 'keys' && scope !== 'dataset') || !command!.hasKeys || command!.name.startsWith('sort'))
        return undefined;
      for (const index of command!.keyIndexes(args)) slots.add(slotOf(args[index]!));
    }
  }
  return slots;
}
