import type { ByteReader } from '../../lib/byte-reader.ts';
import type { ByteWriter } from '../../lib/byte-writer.ts';
import { CHANNEL_SPACES, type ChannelSpace } from '../../protocol/redis/channel-space.ts';
import { matchesGlobExactly } from '../syntax/glob.ts';
import { SUBSCRIPTION_KINDS, type SubscriptionKind } from './subscriptions.ts';

/** The limit on the channels of one script, and on the patterns of a census, by `bytesOfName`. */
export const MAX_CENSUS_BYTES = 32 << 10;

/** What a name takes in an encoded census. */
export function bytesOfName({ length }: { readonly length: number }): number {
  return 8 + length;
}

export interface CensusQuery {
  /** A census lists all channels if they fit into this size. */
  readonly maxBytes: number;
  /** The channels that it covers in any case, in latin1. */
  readonly channels: readonly string[];
  /** Whether a partial census also lists those of `channels` that have no subscribers. */
  readonly listsZeros: boolean;
}

export type CensusSource = Pick<Census, 'isComplete' | 'names' | 'subscriberCount'>;

/**
 * The numbers of subscribers at one moment, by channel and pattern, in latin1. A log entry carries them, so that a
 * script gets the same replies to `PUBLISH` and `PUBSUB` on all replicas.
 */
export class Census {
  /** Whether a name that is not listed has no subscribers. */
  isComplete = true;
  readonly #counts: Readonly<Record<SubscriptionKind, Map<string, number>>> = {
    channel: new Map(),
    shard: new Map(),
    pattern: new Map(),
  };

  /** Sums the subscribers of several nodes. The cost follows the size of the query, not that of the sources. */
  static of(sources: readonly CensusSource[], { maxBytes, channels, listsZeros }: CensusQuery): Census {
    const census = new Census();
    const all = sources.every(({ isComplete }) => isComplete) ? namesIn(sources, CHANNEL_SPACES, maxBytes) : undefined;
    const patterns = namesIn(sources, ['pattern'], MAX_CENSUS_BYTES);
    census.isComplete = all?.isWhole === true && patterns.isWhole;
    for (const kind of SUBSCRIPTION_KINDS)
      for (const name of kind === 'pattern' ? patterns.names : all?.isWhole ? [...all.names, ...channels] : channels) {
        const count = sources.reduce((sum, source) => sum + (source.subscriberCount(kind, name) ?? 0), 0);
        if (count > 0 || (listsZeros && !census.isComplete)) census.#counts[kind].set(name, count);
      }
    return census;
  }

  /** @throws MalformedMessageError */
  static read(input: ByteReader): Census {
    const census = new Census();
    census.isComplete = input.u8() === 1;
    for (const kind of SUBSCRIPTION_KINDS)
      for (let left = input.count(8); left > 0; left--)
        census.#counts[kind].set(input.bytes().toString('latin1'), input.u32());
    return census;
  }

  /** `isComplete u8 · for channels, shard channels and patterns: names u32, each: name · subscribers u32` */
  write(out: ByteWriter): void {
    out.u8(this.isComplete ? 1 : 0);
    for (const kind of SUBSCRIPTION_KINDS) {
      out.u32(this.#counts[kind].size);
      for (const [name, count] of this.#counts[kind]) {
        out.bytes(Buffer.from(name, 'latin1'));
        out.u32(count);
      }
    }
  }

  /** In the same order on all replicas. */
  names(kind: SubscriptionKind): Iterable<string> {
    return this.#counts[kind].keys();
  }

  /** Undefined if it is unknown. */
  subscriberCount(kind: SubscriptionKind, name: string): number | undefined {
    return this.#counts[kind].get(name) ?? (this.isComplete ? 0 : undefined);
  }

  /** The known subscribers that get a message on this channel, including those of patterns. */
  receiversOf(space: ChannelSpace, channel: string): number {
    let receivers = this.#counts[space].get(channel) ?? 0;
    if (space === 'channel')
      for (const [pattern, count] of this.#counts.pattern) if (matchesGlobExactly(channel, pattern)) receivers += count;
    return receivers;
  }
}

/** The distinct names, as far as they fit into `maxBytes`. */
function namesIn(sources: readonly CensusSource[], kinds: readonly SubscriptionKind[], maxBytes: number) {
  const names = new Set<string>();
  let bytes = 0;
  for (const kind of kinds)
    for (const source of sources)
      for (const name of source.names(kind)) {
        if (!names.has(name)) bytes += bytesOfName(name);
        if (bytes > maxBytes) return { names, isWhole: false };
        names.add(name);
      }
  return { names, isWhole: true };
}
