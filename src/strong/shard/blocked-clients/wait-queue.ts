import type { Peer } from '../../../cluster/peers/peer.ts';
import type { Awaited } from '../../../commands/core/blocking.ts';
import { assert } from '../../../lib/assert.ts';
import type { Clock } from '../../../lib/ports/clock.ts';
import type { ChangeListener } from '../../../types/dataset/changes.ts';
import type { DatasetKeys } from '../../../types/dataset/dataset-keys.ts';
import { awaitedBy } from '../../machine/blocked-clients/readiness.ts';
import type { BlockedClient } from '../../member/messages.ts';

export interface WaitQueuePorts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** The Unix time on the log's clock, which a woken client's command will see. The wall clock may be ahead of it. */
  unixMs(): number;
  /** Whether an entry is being applied, so that keys must not be read. `serve` is called afterwards. */
  isBusy(): boolean;
  keysAt(dbIndex: number): DatasetKeys;
  /** Tells the node to wake these clients. */
  wake(to: Peer, ids: readonly number[]): void;
}

interface Waiting {
  readonly node: Peer;
  readonly id: number;
  readonly sinceMs: number;
  readonly awaited: Awaited;
  /** The names of its keys; see `nameOf`. */
  readonly names: readonly string[];
  /** The key for which the client was woken, and when. Set until its node responds. */
  wokenFor: string | undefined;
  wokenMs: number;
  /** Whether its node has not responded in time. It is woken again, but so are the clients after it. */
  isSilent: boolean;
}

/** After this time without a response, a woken client no longer holds up the clients after it. */
const WAKE_TIMEOUT_MS = 500;
/** For a client in another region: the wake-up, a batch in flight, the client's own batch, and their commits. */
const WAKE_ROUND_TRIPS = 5;

/** A process reports its blocked clients every second. After this long a silence they are dropped. */
const SILENCE_MS = 5_000;

/**
 * The FIFO order of the blocked clients of all nodes, kept in the leader's memory and not in the log. When a key gains
 * elements, the leader wakes the longest-waiting clients, one per element, and their nodes submit their commands.
 * After an election the nodes report their clients and waiting times to the new leader.
 */
export class WaitQueue {
  readonly #ports: WaitQueuePorts;
  /** By the actor of the client's node, then by id. */
  readonly #processes = new Map<string, { heardMs: number; readonly clients: Map<number, Waiting> }>();
  /** By the name of a key; longest-waiting first. */
  readonly #byKey = new Map<string, Waiting[]>();
  /** Ready keys: those that have changed, or gained a waiting client, since they were last served. */
  readonly #readyKeys = new Set<string>();
  /** Clients whose keys must be checked even if these have not changed. */
  #fresh: Waiting[] = [];

  constructor(ports: WaitQueuePorts) {
    this.#ports = ports;
  }

  /** Observes one of the keyspace's datasets. */
  listenerOf(dataset: { readonly dbIndex: number }): ChangeListener {
    const changedAll = (): void => {
      for (const name of this.#byKey.keys()) if (dbIndexIn(name) === dataset.dbIndex) this.#readyKeys.add(name);
    };
    return {
      changed: (_slot, key, previous = 'string', type = 'string') => {
        // Only collections can unblock a client: by gaining elements, or by disappearing.
        if (this.#byKey.size === 0 || (type === 'string' && previous === 'string')) return;
        const name = nameOf(dataset.dbIndex, key);
        if (this.#byKey.has(name)) this.#readyKeys.add(name);
      },
      cleared: changedAll,
      swapped: changedAll,
    };
  }

  /**
   * A node reports blocked clients: new ones, or ones that were woken and found nothing.
   *
   * @param areAll whether this is the process's complete list.
   */
  wait(node: Peer, actor: string, clients: readonly BlockedClient[], areAll: boolean): void {
    const nowMs = this.#ports.clock.monotonicMs();
    const process = this.#processes.getOrInsertComputed(actor, () => ({ heardMs: nowMs, clients: new Map() }));
    process.heardMs = nowMs;
    const known = process.clients;
    if (areAll) {
      const ids = new Set(clients.map(({ id }) => id));
      this.leave(
        actor,
        [...known.keys()].filter(id => !ids.has(id)),
      );
    }
    for (const client of clients) {
      const held = known.get(client.id);
      if (held === undefined) known.set(client.id, this.#add(node, client, nowMs));
      else if (!areAll) {
        held.isSilent = false;
        this.#waitsAgain(held);
      }
    }
    this.serve();
  }

  #add(node: Peer, { id, dbIndex, ageMs, args }: BlockedClient, nowMs: number): Waiting {
    const awaited = awaitedBy(args)!;
    const names = [...new Set(awaited.keys.map(key => nameOf(dbIndex, key)))];
    const sinceMs = nowMs - ageMs;
    const added = { node, id, sinceMs, awaited, names, wokenFor: undefined, wokenMs: 0, isSilent: false };
    for (const name of names) {
      const waiting = this.#byKey.get(name);
      if (waiting === undefined) this.#byKey.set(name, [added]);
      else waiting.splice(waiting.findLastIndex(({ sinceMs }) => sinceMs <= added.sinceMs) + 1, 0, added);
    }
    this.#fresh.push(added);
    return added;
  }

  #waitsAgain(client: Waiting): void {
    client.wokenFor = undefined;
    if (client.awaited.share === undefined) this.#fresh.push(client);
    else for (const name of client.names) this.#readyKeys.add(name);
  }

  /** These clients were served, or are no longer blocked. */
  leave(actor: string, ids: readonly number[]): void {
    const process = this.#processes.get(actor);
    for (const id of ids) {
      const client = process?.clients.get(id);
      if (client === undefined) continue;
      process!.clients.delete(id);
      for (const name of client.names) {
        const waiting = this.#byKey.get(name)!;
        const position = waiting.indexOf(client);
        assert(position >= 0, 'Cannot remove a blocked client: it is not queued on each of its keys');
        waiting.splice(position, 1);
        if (waiting.length === 0) this.#byKey.delete(name);
        // The element that was reserved for this client is free for another.
        else if (client.wokenFor === name && client.awaited.share !== undefined) this.#readyKeys.add(name);
      }
    }
  }

  /** Wakes the clients that can be served. Call this after entries have been applied. */
  serve(): void {
    if (this.#ports.isBusy() || (this.#fresh.length === 0 && this.#readyKeys.size === 0)) return;
    const wakeUps = new Map<Peer, number[]>();
    for (const client of this.#fresh) this.#check(client, wakeUps);
    this.#fresh = [];
    for (const name of this.#readyKeys) this.#serveKey(name, wakeUps);
    this.#readyKeys.clear();
    for (const [node, ids] of wakeUps) this.#ports.wake(node, ids);
  }

  /**
   * As in Redis, the first of the client's keys that exists decides whether it gets `WRONGTYPE`. A client that consumes
   * elements competes on all of its keys, because the first key's elements may go to other clients.
   */
  #check(client: Waiting, wakeUps: Map<Peer, number[]>): void {
    const first = client.names.find(name => this.#countAt(name, client) !== 0);
    if (first === undefined) return;
    const isForThisClient = client.awaited.share === undefined || this.#countAt(first, client) === 'other type';
    if (isForThisClient) this.#wake(client, first, wakeUps);
    else for (const name of client.names) this.#readyKeys.add(name);
  }

  #countAt(name: string, { awaited }: Waiting): number | 'other type' {
    try {
      const key = Buffer.from(name.slice(1), 'latin1');
      return awaited.countAt(this.#ports.keysAt(dbIndexIn(name)), key, this.#ports.unixMs());
    } catch {
      // Wake the client. Its command then hits the same exception where that is reported and contained.
      return Number.POSITIVE_INFINITY;
    }
  }

  #serveKey(name: string, wakeUps: Map<Peer, number[]>): void {
    /** The unreserved elements, for each set of competing clients. */
    const left = new Map<string, number | 'other type'>();
    for (const client of this.#byKey.get(name) ?? []) {
      const { share, maxCount } = client.awaited;
      const isFree = client.wokenFor === undefined;
      if (share === undefined && !isFree) continue;
      const count = (share === undefined ? undefined : left.get(share)) ?? this.#countAt(name, client);
      const hasSome = count !== 'other type' && count > 0;
      if (hasSome && isFree) this.#wake(client, name, wakeUps);
      if (share === undefined) continue;
      const takesSome = hasSome && client.wokenFor === name && !client.isSilent;
      left.set(share, takesSome ? count - maxCount : count);
    }
  }

  #wake(client: Waiting, name: string, wakeUps: Map<Peer, number[]>): void {
    client.wokenFor = name;
    client.wokenMs = this.#ports.clock.monotonicMs();
    wakeUps.getOrInsertComputed(client.node, () => []).push(client.id);
  }

  tick(): void {
    assert(this.#processes.size > 0 || this.#byKey.size === 0, 'Cannot serve blocked clients: no process has them');
    const nowMs = this.#ports.clock.monotonicMs();
    for (const [actor, { heardMs, clients }] of this.#processes) {
      if (nowMs - heardMs > SILENCE_MS) {
        this.leave(actor, [...clients.keys()]);
        this.#processes.delete(actor);
      }
      for (const client of clients.values()) {
        if (client.awaited.dependsOnTime) for (const name of client.names) this.#readyKeys.add(name);
        if (
          client.wokenFor !== undefined &&
          nowMs - client.wokenMs > WAKE_TIMEOUT_MS + WAKE_ROUND_TRIPS * client.node.roundTripMs
        ) {
          client.isSilent = true;
          this.#waitsAgain(client);
        }
      }
    }
    this.serve();
  }

  /** This node is no longer the leader. */
  clear(): void {
    this.#processes.clear();
    this.#byKey.clear();
    this.#readyKeys.clear();
    this.#fresh = [];
  }
}

/** One character for the database, then the key in latin1. */
function nameOf(dbIndex: number, key: Buffer): string {
  return String.fromCharCode(dbIndex) + key.toString('latin1');
}

function dbIndexIn(name: string): number {
  return name.charCodeAt(0);
}
