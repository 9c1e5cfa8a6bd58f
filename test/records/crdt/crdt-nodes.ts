import { expect } from 'vitest';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import type { NodeOptions } from '../../../src/node/options/node-options.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { storedKeyspace } from '../../../src/sim/checkers/stored-keyspace.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../../dynamo/test-network.ts';
import { type Client, LinkedNodes } from '../../node/linked-nodes.ts';

const KEYSPACES = [EVENTUAL, QUORUM, MIRROR];

/** Nodes with the keyspaces that have CRDT collections. */
export class CrdtNodes extends LinkedNodes {
  constructor(count = 3, options: Partial<NodeOptions> = {}) {
    super({ keyspaces: KEYSPACES, ...options }, undefined, count);
  }

  static onDisks(more: Partial<KeyspacePolicy> = {}, count = 3): CrdtNodes {
    return new CrdtNodes(count, { keyspaces: KEYSPACES.map(policy => ({ ...policy, durability: 'sync', ...more })) });
  }

  /** Kills all nodes at once, a second after the last command, and restarts them. */
  restartAll(): void {
    const names = [...this.nodes.keys()];
    this.advance(1_000);
    for (const name of names) this.kill(name);
    this.bringBack(...names);
    this.advance(5_000);
  }

  /** A new client that has selected the database. */
  at(name: string, db: number): Client {
    return this.client(name, `SELECT ${db}`);
  }

  /** Partitions n3 off, runs a client action on each side, and heals the partition. */
  whileCut(db: number, actions: (most: Client, alone: Client) => void): void {
    this.disconnect('n3');
    actions(this.at('n1', db), this.at('n3', db));
    this.connect('n3');
    this.advance(3_000);
  }

  /** Lets time pass until one node has collected the only record, which the others keep. @returns a client of that node. */
  collectOnOneNode(db: number): Client {
    const emptyNodes = (): string[] =>
      [...this.nodes].filter(([, node]) => storedKeyspace(node, db)!.store.slots.isEmpty).map(([name]) => name);
    this.advance(1_000);
    this.lost = ({ bytes }) => bytes[0] !== MessageType.control && emptyNodes().length > 0;
    for (let ms = 0; ms < 60_000 && emptyNodes().length === 0; ms += 20) this.advance(20);
    this.lost = () => false;
    expect(emptyNodes()).toHaveLength(1);
    return this.at(emptyNodes()[0]!, db);
  }

  /** The replies of all nodes to a command, each of them once, with the lengths of arrays and strings left out. */
  replies(db: number, line: string): readonly string[] {
    return [...new Set([...this.nodes.keys()].map(name => plain(this.at(name, db).call(line))))];
  }

  /** As `replies`, with the words of each reply sorted. */
  sortedReplies(db: number, line: string): readonly string[] {
    return [...new Set(this.replies(db, line).map(reply => reply.split(' ').sort().join(' ')))];
  }

  /** Bytes of the messages that are sent while something happens. */
  bytesSentBy(action: () => void): number {
    const { lost } = this;
    let bytes = 0;
    this.lost = envelope => {
      // Membership gossip never stops.
      if (envelope.bytes[0] !== 0) bytes += envelope.bytes.length;
      return lost(envelope);
    };
    action();
    this.lost = lost;
    return bytes;
  }

  /** How many fields of the key each node stores, including hidden ones. */
  fieldCounts(db: number, key: string): readonly number[] {
    const bytes = Buffer.from(key);
    return [...this.nodes.values()].map(node => storedKeyspace(node, db)!.collections.fieldCount(slotOf(bytes), bytes));
  }

  /** How many expiry registers of the key a node stores. */
  expiryCount(name: string, db: number, key: string): number {
    const { records } = storedKeyspace(this.nodes.get(name)!, db)!.collections;
    return records.liveOf(Buffer.from(key)).length - records.fieldsOf(Buffer.from(key)).length;
  }

  /** The keys and tombstones that all nodes have together. */
  recordCount(db: number): number {
    const sizes = [...this.nodes.values()].map(node => node.server.keyspaces().find(each => each.db === db)!);
    return sizes.reduce((sum, { keys, tombstones }) => sum + keys + tombstones, 0);
  }
}

export function plain(reply: string): string {
  return reply.replaceAll(/[*$]\d+ ?/g, '').trim();
}

/** `f0 v0 f1 v1 …` */
export function pairs(count: number, from = 0): string {
  return Array.from({ length: count }, (_, i) => `f${from + i} v${from + i}`).join(' ');
}
