import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import { boolean, type Field, natural, stamp, struct, u8, u32, type ValueOf } from './fields.ts';
import { layout } from './layout.ts';
import { MessageType } from './message-type.ts';

const dot: Field<Dot> = {
  write: ({ out, records }, value) => records.writeDot(out, value.actor, value.stamp),
  read: (input, records) => records.readDot(input),
};

/** Requests a member's latest timestamp. A flush must be timestamped above all earlier writes. */
export const LatestStampRequest = layout(MessageType.latestStamp, struct({ id: natural, epoch: u32, db: u8 }));
export type LatestStampRequest = ValueOf<typeof LatestStampRequest>;

/** The response `counts` towards R if the member has all its data. */
export const LatestStampReply = layout(MessageType.latestStampReply, struct({ id: natural, stamp, counts: boolean }));
export type LatestStampReply = ValueOf<typeof LatestStampReply>;

/** Announces a flush of the keyspace. The sender sets `wantsAnswer` until the receiver has confirmed it. */
export const Flushed = layout(MessageType.flushed, struct({ db: u8, wantsAnswer: boolean, flush: dot }));
export type Flushed = ValueOf<typeof Flushed>;
