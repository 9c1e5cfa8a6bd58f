import type { Peer } from '../../../cluster/peers/peer.ts';
import type { Clock } from '../../../lib/ports/clock.ts';
import { isSharded, type ShardId } from '../../machine/shards/shard-map.ts';
import type { CopyMessage, SendCopyMessage } from '../../member/copy-messages.ts';
import type { Shard } from '../../shard/shard.ts';
import type { ShardSet } from '../shards/shard-set.ts';

const POLL_INTERVAL_MS = 1_000;
/** An older report says nothing about the present. */
const MAX_AGE_MS = 5_000;

export interface ChangeCount {
  readonly shard: ShardId;
  readonly changes: number;
  /** A `reported` count lags by about a second, and an `outdated` one by any time. */
  readonly quality: 'local' | 'reported' | 'outdated';
}

/** The number of changes in each shard. It polls the leaders of other nodes' shards, but only while it is being read. */
export class ChangeCounts {
  readonly #shards: ShardSet;
  readonly #clock: Clock;
  readonly #send: SendCopyMessage;
  readonly #reports = new WeakMap<Shard, { readonly changes: number; readonly atMs: number }>();
  #nextPollMs = 0;

  constructor(shards: ShardSet, clock: Clock, send: SendCopyMessage) {
    this.#shards = shards;
    this.#clock = clock;
    this.#send = send;
  }

  read(): readonly ChangeCount[] {
    const { all, map, root } = this.#shards;
    if (!isSharded(map)) return [localCount(root)];
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#nextPollMs) {
      this.#nextPollMs = nowMs + POLL_INTERVAL_MS;
      const leaders = all.filter(shard => !isCurrent(shard)).flatMap(({ view }) => view.leaderPeer ?? []);
      for (const leader of new Set(leaders)) if (!leader.isSelf) this.#send(leader, { kind: 'count' });
    }
    return all.map(shard => {
      if (isCurrent(shard)) return localCount(shard);
      const { changes, atMs } = this.#reports.get(shard) ?? { changes: 0, atMs: Number.NEGATIVE_INFINITY };
      return { shard: shard.id, changes, quality: nowMs - atMs < MAX_AGE_MS ? 'reported' : 'outdated' };
    });
  }

  receive(from: Peer, message: Extract<CopyMessage, { kind: 'count' | 'counts' }>): void {
    if (message.kind === 'count')
      return this.#send(from, { kind: 'counts', counts: this.#shards.all.filter(isCurrent).map(localCount) });
    for (const { shard: id, changes } of message.counts) {
      const shard = this.#shards.get(id);
      if (shard?.view.leaderPeer === from) this.#reports.set(shard, { changes, atMs: this.#clock.monotonicMs() });
    }
  }
}

function isCurrent({ group, lags }: Shard): boolean {
  return group.isVoter && !lags;
}

function localCount({ id, group }: Shard): ChangeCount {
  return { shard: id, changes: group.machine.databases.shared.version, quality: 'local' };
}
