import { formatAddress, type PeerIdentity } from '../../lib/ports/outbox.ts';

const PREFIX = 'another running node is named ';

/** The rejection sent to a second process with the same name. */
export function nameTaken({ name, bus }: PeerIdentity): string {
  return `${PREFIX}${name}, at ${formatAddress(bus)}: start this one with another --name`;
}

/** Whether a rejection came from `nameTaken`. Other versions send it too, so its prefix must not change. */
export function isNameTaken(reason: string): boolean {
  return reason.startsWith(PREFIX);
}
