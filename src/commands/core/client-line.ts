import type { Connection } from '../ports/connection.ts';
import type { SubscriptionKind } from '../ports/subscriptions.ts';

/**
 * One line of `CLIENT LIST`: the fields of Redis 7.2 in order (networking.c, `catClientInfoString`). Fields that do not
 * apply here have their idle values. `wait` is absent unless a command waits, and so from `CLIENT INFO`, in which some
 * client libraries reject unknown fields.
 */
export function clientLine(connection: Connection, nowMs: number): string {
  const { id, address, localAddress, name, db, queuedBytes, lastCommand, protocol, libName, libVersion } = connection;
  const { openedMs, lastHeardMs, subscriptions, transaction, waitReason } = connection;
  const wait = waitReason === undefined ? '' : ` wait=${waitReason}`;
  const seconds = (sinceMs: number) => Math.max(0, Math.floor((nowMs - sinceMs) / 1000));
  const count = (kind: SubscriptionKind) => subscriptions?.count(kind) ?? 0;
  return [
    `id=${id} addr=${address} laddr=${localAddress} fd=-1 name=${beforeNul(name)}`,
    `age=${seconds(openedMs)} idle=${seconds(lastHeardMs)} flags=${flagsOf(connection)} db=${db}`,
    `sub=${count('channel')} psub=${count('pattern')} ssub=${count('shard')} multi=${transaction?.commands.length ?? -1}`,
    `qbuf=${queuedBytes} qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=${queuedBytes}`,
    `events=r cmd=${lastCommand} user=${connection.user.name} redir=${connection.tracking?.redirect ?? -1} resp=${protocol} lib-name=${beforeNul(libName)} lib-ver=${beforeNul(libVersion)}${wait}\n`,
  ].join(' ');
}

/** Redis stores a whole name, but validates and lists it as a C string. */
function beforeNul(name: string): string {
  return name.split('\0', 1)[0]!;
}

/** Extracts the client id from a `CLIENT LIST` line. */
export function idIn(line: string): number {
  return Number.parseInt(line.slice('id='.length), 10);
}

function flagsOf(connection: Connection): string {
  const { blocked, isMonitor, isReadOnly, noEvict, noTouch, subscriptions, tracking, transaction } = connection;
  const flags = {
    O: isMonitor,
    P: subscriptions?.isSubscribed,
    x: transaction,
    b: blocked,
    t: tracking,
    R: tracking?.isRedirectBroken,
    B: tracking?.mode === 'bcast',
    r: isReadOnly,
    e: noEvict,
    T: noTouch,
  };
  return Object.entries(flags).reduce((letters, [letter, isSet]) => (isSet ? letters + letter : letters), '') || 'N';
}

/** Limits a name because every `CLIENT LIST` contains it. Redis has no such limit. */
const MAX_ATTRIBUTE_BYTES = 1024;

/**
 * Validates a client or library name. It appears in `CLIENT LIST`, so it must be printable ASCII without spaces.
 *
 * @param what the name in the error text: `Client names`, `lib-name` or `lib-ver`.
 * @returns a complete RESP error, or undefined.
 */
export function attributeError(what: string, value: Buffer): string | undefined {
  if (value.length > MAX_ATTRIBUTE_BYTES) return `ERR ${what} cannot be longer than ${MAX_ATTRIBUTE_BYTES} bytes.`;
  if (/^[!-~]*$/.test(beforeNul(value.toString('latin1')))) return undefined;
  return `ERR ${what} cannot contain spaces, newlines or special characters.`;
}

/** For the errors of `CLIENT SETNAME` and `HELLO … SETNAME`. */
export const CLIENT_NAMES = 'Client names';
