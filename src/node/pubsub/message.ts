import { ownCopy } from '../../lib/own-bytes.ts';
import type { ChannelSpace } from '../../protocol/redis/channel-space.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';

/** The memory overhead of a queued message, excluding its bytes. */
const OVERHEAD_BYTES = 256;

/** A shorter payload is copied: it is a view of a read buffer of up to 64 KiB, which a slow subscriber would retain. */
const KEPT_BYTES = 32_768;

const MESSAGE_TYPES = { channel: Buffer.from('message'), shard: Buffer.from('smessage') } as const;
const PMESSAGE = Buffer.from('pmessage');

/** A published message queued for clients. All subscribers share one object. */
export class Message {
  holders = 0;
  readonly space: ChannelSpace;
  readonly channel: Buffer;
  readonly payload: Buffer;

  constructor(space: ChannelSpace, channel: Buffer, payload: Buffer) {
    this.space = space;
    this.channel = ownCopy(channel);
    this.payload = payload.length < KEPT_BYTES ? ownCopy(payload) : payload;
  }

  get byteLength(): number {
    return OVERHEAD_BYTES + this.channel.length + this.payload.length;
  }

  write(reply: ReplyWriter): void {
    reply.push(3);
    reply.bulk(MESSAGE_TYPES[this.space]);
    reply.bulk(this.channel);
    reply.bulk(this.payload);
  }
}

export class PatternMessage {
  holders = 0;
  readonly #pattern: Buffer;
  readonly #message: Message;

  /** @param pattern in latin1. */
  constructor(pattern: string, message: Message) {
    this.#pattern = Buffer.from(pattern, 'latin1');
    this.#message = message;
  }

  get byteLength(): number {
    return this.#pattern.length + this.#message.byteLength;
  }

  write(reply: ReplyWriter): void {
    reply.push(4);
    reply.bulk(PMESSAGE);
    reply.bulk(this.#pattern);
    reply.bulk(this.#message.channel);
    reply.bulk(this.#message.payload);
  }
}
