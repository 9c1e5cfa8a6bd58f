import { Packr } from 'msgpackr';
import { parseBootstrapMessage } from '../../cluster/bootstrap/bootstrap-messages.ts';
import { parseSwimMessage } from '../../cluster/failure-detector/swim-messages.ts';
import { parseTopologyMessage } from '../../cluster/ring-changes/messages.ts';
import { type Encoded, MessageType } from '../../engine-host/wire/message-type.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { parseBackupMessage } from '../messages/backup-messages.ts';
import { parseClientMessage } from '../messages/client-messages.ts';
import { parseExplainMessage } from '../messages/explain-messages.ts';
import { parseFaultMessage } from '../messages/fault-messages.ts';
import { parseFeedMessage } from '../messages/feed-messages.ts';
import { parseReportMessage } from '../messages/report-messages.ts';
import { parseSettingMessage } from '../messages/setting-messages.ts';
import { parseStoreMessage } from '../persistence/lineage.ts';
import { parseHitMessage } from './hit-reports.ts';

/** The parser of each kind, by its name on the wire. It returns undefined if the message is malformed. */
const PARSERS = {
  swim: parseSwimMessage,
  founding: parseBootstrapMessage,
  explain: parseExplainMessage,
  clients: parseClientMessage,
  report: parseReportMessage,
  feed: parseFeedMessage,
  drill: parseFaultMessage,
  topology: parseTopologyMessage,
  setting: parseSettingMessage,
  backup: parseBackupMessage,
  hits: parseHitMessage,
  store: parseStoreMessage,
};
type Kind = keyof typeof PARSERS;

/** Control-plane messages between nodes. They are rare, so a generic encoding (MessagePack) is enough. */
export type ControlMessage = {
  [K in Kind]: { readonly kind: K; readonly message: NonNullable<ReturnType<(typeof PARSERS)[K]>> };
}[Kind];

const packr = new Packr({ useRecords: false, mapsAsObjects: true, copyBuffers: true });
/**
 * Messages are copied here for decoding, because msgpackr creates a view for each buffer that it has not seen. The
 * decoded values are copies (`copyBuffers`).
 */
const received = Buffer.allocUnsafeSlow(16_384);
const out = new ByteWriter();
/** The message that `out` holds, so that a broadcast is encoded only once. */
let encoded: ControlMessage['message'] | undefined;

/** Encodes `[kind, message]` after the type byte. */
export function encodeControl({ kind, message }: ControlMessage): Encoded {
  if (message === encoded) return { head: out.view(), body: undefined };
  const packed = packr.pack([kind, message]);
  out.reset();
  out.u8(MessageType.control);
  out.raw(packed);
  encoded = message;
  return { head: out.view(), body: undefined };
}

/** Returns undefined if the message is malformed. */
export function decodeControl(bytes: Buffer): ControlMessage | undefined {
  let value: unknown;
  try {
    value = unpack(bytes);
  } catch {
    return undefined;
  }
  if (!Array.isArray(value)) return undefined;
  const [kind, body] = value as unknown[];
  if (typeof kind !== 'string' || !Object.hasOwn(PARSERS, kind)) return undefined;
  const message = PARSERS[kind as Kind](body);
  return message && ({ kind, message } as ControlMessage);
}

/** Decodes what follows the type byte. */
function unpack(bytes: Buffer): unknown {
  if (bytes.length > received.length) return packr.unpack(bytes.subarray(1));
  bytes.copy(received);
  return packr.unpack(received, { start: 1, end: bytes.length });
}
