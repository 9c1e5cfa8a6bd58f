import type { ServerNode, ServerSlotRange } from '../../src/commands/ports/cluster.ts';
import { type Client, newClient } from '../node/linked-nodes.ts';

/** A member as commands see it: `memberView(1)` is n1, on 10.0.0.1:6379. */
export function memberView(number: number, changes: Partial<ServerNode> = {}): ServerNode {
  return {
    name: `n${number}`,
    clusterNodeId: String(number).repeat(40),
    actor: `n${number}.00c0ffee00c0ffee`,
    client: { host: `10.0.0.${number}`, port: 6379 },
    bus: { host: `10.0.0.${number}`, port: 16379 },
    zone: 'default',
    weight: 1,
    isSelf: number === 1,
    status: 'alive',
    linked: true,
    refilling: false,
    heldDown: false,
    clockOff: false,
    ring: 'member',
    primarySlots: 5461,
    replicaSlots: 16384,
    ...changes,
  };
}

/** A client of a node that reports these members and slots instead of its own. */
export function clientSeeing(members: readonly ServerNode[], ranges: readonly ServerSlotRange[] = []): Client {
  const client = newClient();
  const { membership } = client.server;
  Object.assign(membership, { nodes: () => members, slotRanges: () => ranges });
  Object.defineProperty(membership, 'self', { value: members.find(({ isSelf }) => isSelf) });
  return client;
}

/** The texts and numbers of a reply as a flat list. */
export function words(reply: string): string[] {
  return reply.split('\r\n').filter(line => line !== '' && !/^[*$%~=]/.test(line));
}
