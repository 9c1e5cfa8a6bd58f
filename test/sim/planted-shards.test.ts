// @module-tag heavy
import { describe, it } from 'vitest';
import type { StrongRequest } from '../../src/engine-host/strong-request.ts';
import { NO_FAULTS, simulateQueues } from '../../src/sim/index.ts';
import { RequestQueue } from '../../src/strong/keyspace/request-queue.ts';
import { ShardSet } from '../../src/strong/keyspace/shards/shard-set.ts';
import { ADOPT_MAP, DROP_FOREIGN } from '../../src/strong/machine/shards/shard-commands.ts';
import { decodeMap, ROOT_SHARD, type ShardId } from '../../src/strong/machine/shards/shard-map.ts';
import { NOT_SERVED } from '../../src/strong/machine/shards/shard-state.ts';
import { SlotGuard } from '../../src/strong/machine/shards/slot-guard.ts';
import { Group } from '../../src/strong/member/group.ts';
import { Redelivery } from '../../src/strong/shard/blocked-clients/redelivery.ts';
import { Admission } from '../../src/strong/shard/requests/admission.ts';
import { expectSomeSeed } from '../support/catching.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting-strong.ts';

const RESHARDING = { shards: 2, durationMs: 3_000, onlyStrings: true, keys: 2, faults: NO_FAULTS };
/** The operator has time for one command only. */
const GROWING = { ...RESHARDING, nodes: 1, durationMs: 500 };

function neverPropose(isOmitted: (id: ShardId, command: readonly Buffer[]) => boolean): void {
  const { propose } = Group.prototype;
  const omitting: typeof propose = function (this: Group, requests, done) {
    if (isOmitted(this.machine.shard.id, requests[0]?.commands[0] ?? [])) done({ status: 'not-applied' });
    else propose.call(this, requests, done);
  };
  plant(Group.prototype, 'propose', { value: omitting });
}

describe('the simulator catches, while slots move,', SLOW, () => {
  it('a slot with two owners, because the former one serves nodes with an old map', () => {
    const { admits } = SlotGuard.prototype;
    const lax: typeof admits = function (this: SlotGuard, request) {
      admits.call(this, request);
      return true;
    };
    plant(SlotGuard.prototype, 'admits', { value: lax });
    expectCaught(3, { ...RESHARDING, nodes: 4, clients: 12, faults: { ...NO_FAULTS, delay: 0.01 } });
  });

  it('a slot with no owner, because its new shard never leaves the transfer', () => {
    neverPropose((id, [name, map]) => id !== ROOT_SHARD && String(name) === ADOPT_MAP && !decodeMap(map!).transfer);
    expectCaught(1, GROWING, 'failed', 'is served by 0 shards');
  });

  it('a request that runs twice, because the map has changed before its reply', () => {
    const [{ announce }, { admit }, { ended }] = [ShardSet.prototype, Admission.prototype, RequestQueue.prototype];
    let version = 0;
    const observed: typeof announce = function (this: ShardSet, status) {
      version = this.map.version;
      announce.call(this, status);
    };
    const sentAt = new WeakMap<StrongRequest, number>();
    const recording: typeof admit = function (this: Admission, request, ...rest) {
      sentAt.set(request, version);
      return admit.call(this, request, ...rest);
    };
    const repeating: typeof ended = function (this: RequestQueue, queued, reply) {
      ended.call(this, queued, (sentAt.get(queued.request) ?? version) === version ? reply : NOT_SERVED);
    };
    plant(ShardSet.prototype, 'announce', { value: observed });
    plant(Admission.prototype, 'admit', { value: recording });
    plant(RequestQueue.prototype, 'ended', { value: repeating });
    expectCaught(1, RESHARDING);
  });

  it('keys that stay in their former shard', () => {
    neverPropose((_, [name]) => String(name) === DROP_FOREIGN);
    expectCaught(2, GROWING, 'failed', 'still has the key');
  });

  it('an unconfirmed job that never returns', () => {
    plant(Redelivery.prototype, 'tick', { value: () => {} });
    const options = { shards: 2, durationMs: 8_000, redeliveryWindowMs: 3_000, faults: { ...NO_FAULTS, crash: 30 } };
    expectSomeSeed(1, seed => simulateQueues({ ...options, seed }).violation?.kind === 'lost-write');
  });
});
