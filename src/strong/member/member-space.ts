import type { SpaceAccount } from '../../lib/ports/space-account.ts';
import { sum } from '../../lib/sum.ts';
import type { Entry } from '../../raft/entry.ts';
import type { RaftView } from '../../raft/host/raft-member.ts';
import type { Message, MessageOf, Shortage } from '../../raft/messages.ts';
import type { MemberKeys } from './member-keys.ts';

export interface SpacePorts {
  readonly disk: { readonly space: SpaceAccount };
  /** The size of the leader's dataset at its last poll; 0 if that is unknown. */
  leaderBytes(): number;
}

/** A leader hands over only to voters with this much more room. Otherwise voters that fill together would take turns. */
export const HANDOVER_MARGIN_BYTES = 8 << 20;

/** The share of a stuck follower's data that the leader's must be below, for a snapshot to free space. */
const SHRUNK_SHARE = 0.75;

/** A log that cannot be compacted stays in memory. This much leaves a full majority many deletions. */
const MAX_UNSAVED_LOG_BYTES = 16 << 20;

/** The message that a follower has last ignored. */
interface Ignored {
  readonly term: number;
  readonly type: 'append' | 'snapshot';
  readonly bytes: number;
}

/**
 * Keeps a member from logging what its disk cannot take, so that it can always persist a vote.
 *
 * A leader turns such a proposal back. A follower ignores the message, and reports its `Shortage`, upon which the leader
 * sends it only heartbeats. It continues from the log when the entries fit. Deletions may be far behind those, so if the
 * leader's data has shrunk, it asks for a snapshot instead, and deletes its own keys to make room for it.
 */
export class MemberSpace {
  /** On the leader: the size of the last proposal, if that did not fit; otherwise 0. */
  refusedBytes = 0;
  readonly #ports: SpacePorts;
  readonly #keys: Pick<MemberKeys, 'storedBytes' | 'incomingBytes' | 'isUnsaved'>;
  #ignored: Ignored | undefined;
  /** What this follower has logged since its keys were last saved. */
  #unsavedLogBytes = 0;

  constructor(ports: SpacePorts, keys: MemberKeys) {
    this.#ports = ports;
    this.#keys = keys;
  }

  /** Whether the disk is so nearly full that the member should keep its log and its own entries small. */
  get isShort(): boolean {
    return this.#ports.disk.space.spareBytes < 0;
  }

  /** As `RaftPorts.mayAppend`. */
  mayAppend(bytes: number, uncommittedBytes: number): boolean {
    const fits = this.#ports.disk.space.fits(bytes + uncommittedBytes);
    this.refusedBytes = fits ? 0 : bytes;
    return fits;
  }

  /** Whether the member may handle the message. */
  admits(message: Message, raft: RaftView | undefined): boolean {
    if ((message.type !== 'append' && message.type !== 'snapshot') || message.term < (raft?.term ?? 0)) return true;
    const { type, term } = message;
    const bytes = type === 'append' ? bytesToLog(message, raft?.log) : message.chunk.data.length;
    if (bytes === 0) return true;
    const replacesKeys = type === 'snapshot' && message.chunk.offset === 0 && this.#wouldShrink;
    const isAdmitted = this.#takes(type, bytes) || replacesKeys;
    if (isAdmitted) this.#unsavedLogBytes = this.#keys.isUnsaved ? this.#unsavedLogBytes + bytes : 0;
    this.#ignored = isAdmitted ? undefined : { term, type, bytes };
    return isAdmitted;
  }

  #takes(type: Ignored['type'], bytes: number): boolean {
    const isLogFull = this.#keys.isUnsaved && this.#unsavedLogBytes >= MAX_UNSAVED_LOG_BYTES;
    return this.#ports.disk.space.fits(bytes) && !(type === 'append' && isLogFull);
  }

  /** As `RaftPorts.shortage`. */
  shortageIn(term: number): Shortage | undefined {
    const ignored = this.#ignored;
    // Another leader may have other entries.
    if (ignored?.term !== term) return undefined;
    const { space } = this.#ports.disk;
    const fits = this.#takes(ignored.type, ignored.bytes);
    // A pause would end the transfer, and a chunk is cheap to send again.
    if (ignored.type === 'snapshot' && (space.isReclaiming || (fits && space.roomBytes > 0))) return undefined;
    if (ignored.type === 'append' && fits) return undefined;
    if (space.isReclaiming) return 'reclaiming';
    return this.#wouldShrink ? 'needs-snapshot' : 'full';
  }

  /** Whether this follower has stopped taking entries, and no space is coming. */
  isStuckIn(term: number): boolean {
    return this.#ignored !== undefined && (this.shortageIn(term) ?? 'reclaiming') !== 'reclaiming';
  }

  /** Whether the leader's snapshot lacks room beside this member's keys. */
  get mustReplaceKeys(): boolean {
    return this.#ports.leaderBytes() >= this.#ports.disk.space.spareBytes;
  }

  get #wouldShrink(): boolean {
    return this.#ports.leaderBytes() < SHRUNK_SHARE * (this.#keys.storedBytes + this.#keys.incomingBytes);
  }
}

/** The commands that the message adds to the log, and if there are any, those before them that are not applied yet. */
function bytesToLog({ prevIndex, entries }: MessageOf<'append'>, log: RaftView['log'] | undefined): number {
  const last = entries.at(-1);
  // Raft stores nothing of such a message, and its reply tells the leader where to continue.
  if (last === undefined || log === undefined || prevIndex > log.last || prevIndex < log.commit || log.has(last))
    return 0;
  const bytes = commandBytes(entries);
  return bytes === 0 || prevIndex <= log.applied ? bytes : bytes + commandBytes(log.slice(log.applied + 1, prevIndex));
}

function commandBytes(entries: readonly Entry[]): number {
  return sum(entries.map(entry => (entry.kind === 'command' ? entry.data.length : 0)));
}
