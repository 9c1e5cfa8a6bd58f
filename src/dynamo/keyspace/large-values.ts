import type { Peer } from '../../cluster/peers/peer.ts';
import { LONG_MESSAGE_BYTES } from '../../engine-host/wire/message-type.ts';
import { LargeValueNotice } from '../wire/replica-messages.ts';
import type { ReplicationContext } from './replication-context.ts';

/** The assumed rate of a link, 1 MB/s, for records that no client waits for. */
export const BACKGROUND_BYTES_PER_MS = 1_000;

/** Values of at least this size are announced before they are sent. A reader is told of any that can be overtaken. */
const ANNOUNCED_BYTES = 1 << 20;

/** Notifies the peer that the response to its request carries a large value, so that it extends its timeout. */
export function announceLargeValue(
  context: ReplicationContext,
  to: Peer,
  answers: LargeValueNotice['answers'],
  id: number,
  bytes: number,
): void {
  if (bytes >= (answers === 'read' ? LONG_MESSAGE_BYTES : ANNOUNCED_BYTES))
    context.send(to, context.codec.encode(LargeValueNotice, { answers, id, bytes }));
}
