import type { ByteWriter } from '../../lib/byte-writer.ts';

/** The first byte of every bus message. docs/internals/bus.md describes each type with an example. */
export const MessageType = {
  control: 0,
  replicate: 1,
  replicated: 2,
  read: 3,
  readReply: 4,
  forward: 5,
  forwardReply: 6,
  syncOpen: 7,
  syncRoot: 8,
  syncPage: 9,
  syncPageReply: 10,
  largeValueNotice: 11,
  syncCompare: 12,
  syncDiffering: 13,
  listKeys: 14,
  listedKeys: 15,
  countKeys: 16,
  countedKeys: 17,
  latestStamp: 18,
  latestStampReply: 19,
  fallback: 20,
  hint: 21,
  hinted: 22,
  flushed: 23,
  barrier: 26,
  barrierReply: 27,
  collect: 28,
  collectReply: 29,
  collected: 30,
  convergence: 34,
  convergenceReply: 35,
  sessionForward: 36,
  sessionForwardReply: 37,
  batchedRead: 38,
  batchedReadReply: 39,
  strong: 40,
  mirror: 41,
  batchedWrites: 42,
  compareFields: 43,
  differingFields: 44,
  relay: 45,
  claim: 46,
  heartbeat: 47,
  replicateDelta: 48,
  baseMissing: 49,
  publish: 50,
  interest: 51,
  interestReply: 52,
  countedPublish: 53,
  receivers: 54,
  censusQuery: 55,
  census: 56,
  vectorQuery: 57,
  vectorReply: 58,
  stored: 59,
  compareRanges: 62,
  differingRanges: 63,
} as const;

/** An encoded message. `head` is scratch memory, valid until the next message is encoded. */
export interface Encoded {
  readonly head: Uint8Array;
  readonly body: Uint8Array | undefined;
}

/** Shorter messages may overtake messages longer than this (docs/internals/bus.md, "Lanes and order"). */
export const LONG_MESSAGE_BYTES = 65_536;

/** Values of at least this length are sent by reference, without a copy into the scratch buffer. */
export const BODY_THRESHOLD_BYTES = 16_384;

/** Ends a message, with a value as its last bytes if there is one. */
export function endMessage(out: ByteWriter, value?: Uint8Array): Encoded {
  if (value !== undefined && value.length >= BODY_THRESHOLD_BYTES) return { head: out.view(), body: value };
  if (value !== undefined) out.raw(value);
  return { head: out.view(), body: undefined };
}
