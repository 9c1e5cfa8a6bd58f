import { Packr } from 'msgpackr';
import { ByteWriter } from '../lib/byte-writer.ts';
import { type FoundingMessage, parseFoundingMessage } from '../membership/founding/founding-messages.ts';
import { parseSwimMessage, type SwimMessage } from '../membership/swim/swim-messages.ts';
import { parseTopologyMessage, type TopologyMessage } from '../topology/messages.ts';
import { type Encoded, MessageType } from '../wire/message-type.ts';
import { type ClientMessage, parseClientMessage } from './admin/client-messages.ts';
import { type DrillMessage, parseDrillMessage } from './admin/drill-messages.ts';
import { type ExplainMessage, parseExplainMessage } from './admin/explain-messages.ts';
import { parseReportMessage, type ReportMessage } from './console/report-messages.ts';
import { type FeedMessage, parseFeedMessage } from './feeds/feed-messages.ts';
import { parseSettingMessage, type SettingMessage } from './settings/setting-messages.ts';

/**
 * Messages between nodes that carry no data. They are rare, so a general encoding (MessagePack) is enough.
 */
export type ControlMessage =
  | { readonly kind: 'swim'; readonly message: SwimMessage }
  | { readonly kind: 'founding'; readonly message: FoundingMessage }
  | { readonly kind: 'explain'; readonly message: ExplainMessage }
  | { readonly kind: 'clients'; readonly message: ClientMessage }
  | { readonly kind: 'report'; readonly message: ReportMessage }
  | { readonly kind: 'feed'; readonly message: FeedMessage }
  | { readonly kind: 'drill'; readonly message: DrillMessage }
  | { readonly kind: 'topology'; readonly message: TopologyMessage }
  | { readonly kind: 'setting'; readonly message: SettingMessage };

const packr = new Packr({ useRecords: false, mapsAsObjects: true, copyBuffers: true });
/**
 * Messages are copied here before they are decoded, because msgpackr creates a view for each buffer that is new to it.
 * The decoded values are copies (`copyBuffers`).
 */
const received = Buffer.allocUnsafeSlow(16_384);
const out = new ByteWriter();
/** The message that `out` contains. Many messages are sent to one member after another, and encoded once. */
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
  switch (kind) {
    case 'swim':
      return wrap(kind, parseSwimMessage(body));
    case 'founding':
      return wrap(kind, parseFoundingMessage(body));
    case 'explain':
      return wrap(kind, parseExplainMessage(body));
    case 'clients':
      return wrap(kind, parseClientMessage(body));
    case 'report':
      return wrap(kind, parseReportMessage(body));
    case 'feed':
      return wrap(kind, parseFeedMessage(body));
    case 'drill':
      return wrap(kind, parseDrillMessage(body));
    case 'topology':
      return wrap(kind, parseTopologyMessage(body));
    case 'setting':
      return wrap(kind, parseSettingMessage(body));
    default:
      return undefined;
  }
}

/** Decodes what follows the type byte. */
function unpack(bytes: Buffer): unknown {
  if (bytes.length > received.length) return packr.unpack(bytes.subarray(1));
  bytes.copy(received);
  return packr.unpack(received, { start: 1, end: bytes.length });
}

function wrap<K extends string, M>(kind: K, message: M | undefined): { kind: K; message: M } | undefined {
  return message && { kind, message };
}
