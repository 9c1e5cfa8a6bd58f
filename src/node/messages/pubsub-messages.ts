import { Census, type CensusQuery } from '../../commands/ports/census.ts';
import { readNatural, readSlot } from '../../engine-host/wire/checked-reads.ts';
import { type Encoded, endMessage, MessageType } from '../../engine-host/wire/message-type.ts';
import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { CHANNEL_SPACES, type ChannelSpace } from '../../protocol/redis/channel-space.ts';

/** What `HeldMessages` needs to know of a message. */
export interface Hold {
  readonly lane: number;
  readonly causes: Buffer;
}

/** Added to the kind of channel if a `Hold` follows. */
const HAS_HOLD = 0x80;

/** A message that a client has published. */
export interface Publication {
  readonly space: ChannelSpace;
  readonly channel: Buffer;
  readonly payload: Buffer;
  /** Identifies the sender's stream to the receiver; incremented with each new link. */
  readonly stream: number;
  /** The number of long publications before this one in the stream. It may have overtaken the last of them. */
  readonly longBefore: number;
  /** Set if the sender wants the number of receivers, in a response with this id. */
  readonly id?: number | undefined;
  readonly hold?: Hold | undefined;
}

/** The channels that a node has subscribers for, by slot. */
export interface InterestNotice {
  readonly id: number;
  /** Whether this replaces all notices before it. Otherwise it adds to them. */
  readonly replaces: boolean;
  /** Whether the node wants every publication. Then there are no slots. */
  readonly everything: boolean;
  readonly slots: readonly number[];
}

/** A notice with the sender's state. */
export interface SentNotice extends InterestNotice {
  /** Whether the sender has dropped publications, because it did not know its cluster yet. */
  readonly hasMissed: boolean;
}

/** Encodes and decodes the messages of publish/subscribe. Decoders start after the type byte. */
export class PubSubMessages {
  readonly #out = new ByteWriter();

  encodePublish({ space, channel, payload, stream, longBefore, id, hold }: Publication): Encoded {
    const out = this.#begin(id === undefined ? MessageType.publish : MessageType.countedPublish);
    if (id !== undefined) out.natural(id);
    out.u8(CHANNEL_SPACES.indexOf(space) | (hold === undefined ? 0 : HAS_HOLD));
    if (hold !== undefined) writeHold(out, hold);
    out.natural(stream);
    out.u32(longBefore);
    out.u16(channel.length);
    out.raw(channel);
    return endMessage(out, payload);
  }

  decodePublish(input: ByteReader): Publication {
    const kind = input.u8();
    const space = CHANNEL_SPACES[kind & ~HAS_HOLD];
    if (space === undefined) throw new MalformedMessageError(`Cannot read a kind of channel: there is no ${kind}`);
    const hold = kind & HAS_HOLD ? readHold(input) : undefined;
    const stream = readNatural(input, 'a stream');
    const longBefore = input.u32();
    return { space, stream, longBefore, channel: input.raw(input.u16()), payload: input.rest(), hold };
  }

  decodeCountedPublish(input: ByteReader): Publication {
    const id = readNatural(input, 'an id');
    return { ...this.decodePublish(input), id };
  }

  encodeReceivers(id: number, receivers: number): Encoded {
    const out = this.#begin(MessageType.receivers);
    out.natural(id);
    out.u32(receivers);
    return endMessage(out);
  }

  decodeReceivers(input: ByteReader): { readonly id: number; readonly receivers: number } {
    return { id: readNatural(input, 'an id'), receivers: input.u32() };
  }

  encodeCensusQuery(id: number, { maxBytes, channels }: CensusQuery, hold?: Hold): Encoded {
    const out = this.#begin(MessageType.censusQuery);
    out.natural(id);
    out.u32(maxBytes);
    out.u32(channels.length);
    for (const channel of channels) out.bytes(Buffer.from(channel, 'latin1'));
    if (hold !== undefined) writeHold(out, hold);
    return endMessage(out);
  }

  /** The sender adds the zeros itself. */
  decodeCensusQuery(input: ByteReader): {
    readonly id: number;
    readonly query: CensusQuery;
    readonly hold: Hold | undefined;
  } {
    const [id, maxBytes] = [readNatural(input, 'an id'), input.u32()];
    const channels = Array.from({ length: input.count(4) }, () => input.bytes().toString('latin1'));
    const hold = input.remaining > 0 ? readHold(input) : undefined;
    return { id, query: { maxBytes, channels, listsZeros: false }, hold };
  }

  encodeCensus(id: number, census: Census): Encoded {
    const out = this.#begin(MessageType.census);
    out.natural(id);
    census.write(out);
    return endMessage(out);
  }

  decodeCensus(input: ByteReader): { readonly id: number; readonly census: Census } {
    return { id: readNatural(input, 'an id'), census: Census.read(input) };
  }

  encodeInterest({ id, replaces, everything, slots, hasMissed }: SentNotice): Encoded {
    const out = this.#begin(MessageType.interest);
    out.natural(id);
    out.u8((replaces ? 1 : 0) | (everything ? 2 : 0) | (hasMissed ? 4 : 0));
    out.u16(slots.length);
    for (const slot of slots) out.u16(slot);
    return endMessage(out);
  }

  decodeInterest(input: ByteReader): SentNotice {
    const id = readNatural(input, 'an id');
    const flags = input.u8();
    const count = input.u16();
    if (count * 2 > input.remaining) throw new MalformedMessageError(`Cannot read ${count} slots: too few bytes`);
    const slots = Array.from({ length: count }, () => readSlot(input));
    return { id, replaces: (flags & 1) !== 0, everything: (flags & 2) !== 0, slots, hasMissed: (flags & 4) !== 0 };
  }

  /** Confirms all notices up to this one. */
  encodeInterestReply(id: number): Encoded {
    const out = this.#begin(MessageType.interestReply);
    out.natural(id);
    return endMessage(out);
  }

  decodeInterestReply(input: ByteReader): number {
    return readNatural(input, 'an id');
  }

  #begin(type: number): ByteWriter {
    this.#out.reset();
    this.#out.u8(type);
    return this.#out;
  }
}

function writeHold(out: ByteWriter, { lane, causes }: Hold): void {
  out.natural(lane);
  out.bytes(causes);
}

function readHold(input: ByteReader): Hold {
  return { lane: readNatural(input, 'a lane'), causes: input.bytes() };
}
