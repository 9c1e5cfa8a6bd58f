import type { Unavailable } from '../../commands/core/context.ts';
import type { ReplicaVersion } from '../../commands/ports/replication.ts';
import type { DatabaseKeys } from '../../engine/database.ts';
import type { StrongCommands, StrongRequest } from '../../engine-host/strong-request.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { type SlotRange, slotOf } from '../../protocol/redis/slots.ts';
import { errorIn, integerIn } from '../../protocol/resp/encoded-reply.ts';
import type { KeyPage, ScanPosition } from '../../storage/operations/key-page.ts';
import { type OutcomeSink, WRITTEN } from '../../storage/operations/outcome.ts';
import { NEVER } from '../../storage/records/record.ts';
import { unixMsOf } from '../../types/dataset/deadline-times.ts';
import { type COUNT_ALL, internalRequest } from '../machine/requests/internal-request.ts';
import { listingCommand, pageIn, unavailableIn } from '../machine/requests/key-listing.ts';
import { commandOf, formatRanges, IN_SLOTS } from '../machine/shards/shard-commands.ts';
import type { ShardSet } from './shards/shard-set.ts';

export type CountDone = Parameters<DatabaseKeys['countKeys']>[0];

/** One database of a strong keyspace, for the commands on all of its keys. */
export class StrongDatabaseKeys implements DatabaseKeys {
  readonly #dbIndex: number;
  readonly #shards: ShardSet;
  readonly #commands: StrongCommands;
  readonly #node: NodeName;

  constructor(dbIndex: number, shards: ShardSet, commands: StrongCommands, node: NodeName) {
    this.#dbIndex = dbIndex;
    this.#shards = shards;
    this.#commands = commands;
    this.#node = node;
  }

  keysInSlot(slot: number): number {
    return this.#shards.ownerOf(slot).group.machine.databases.forReading(this.#dbIndex).store.accounts.keysIn(slot);
  }

  listKeys(from: ScanPosition, limit: number, done: (page: KeyPage | Unavailable) => void, type?: string): void {
    const command = listingCommand(from, limit, type);
    this.#commands.submit(internalRequest('read', this.#dbIndex, command, reply => done(pageIn(reply))));
  }

  countKeys(done: CountDone, slots?: readonly SlotRange[]): void {
    this.#commands.submit(countRequest('dbsize', this.#dbIndex, done, slots));
  }

  flush(sink: OutcomeSink, slots?: readonly SlotRange[]): void {
    this.#commands.submit(flushRequest('flushdb', this.#dbIndex, sink, slots));
  }

  versionHere(key: Uint8Array): ReplicaVersion {
    const node = this.#node;
    const dataset = this.#shards.ownerOf(slotOf(key)).group.machine.databases.forReading(this.#dbIndex);
    const held = dataset.sizeOf(Buffer.from(key));
    if (held === undefined) return { node, status: 'absent', refilling: false };
    const { store } = dataset;
    const { time } = dataset.context;
    const ref = store.find(slotOf(key), store.hashOf(key), key);
    const expiryAtMs = store.records.expiryAtMs(ref);
    return {
      node,
      status: 'value',
      refilling: false,
      dot: `log@${store.records.newestStampOf(ref)}`,
      type: held.type,
      ...(held.type === 'string' ? { length: store.records.valueLength(ref) } : { elements: held.size }),
      ...(expiryAtMs !== NEVER && { expiryAtMs: unixMsOf(expiryAtMs, time) }),
    };
  }
}

export function countRequest(
  command: 'dbsize' | typeof COUNT_ALL,
  dbIndex: number,
  done: CountDone,
  slots?: readonly SlotRange[],
): StrongRequest {
  return internalRequest('read', dbIndex, confined(command, slots), reply =>
    done(unavailableIn(reply) ?? { count: integerIn(reply) }),
  );
}

export function flushRequest(
  command: 'flushdb' | 'flushall',
  dbIndex: number,
  sink: OutcomeSink,
  slots?: readonly SlotRange[],
): StrongRequest {
  return internalRequest('write', dbIndex, confined(command, slots), reply => {
    const error = errorIn(reply, 'utf8');
    sink.complete(error === undefined ? WRITTEN : { status: 'refused', error });
  });
}

function confined(command: string, slots: readonly SlotRange[] | undefined): readonly Buffer[] {
  return slots === undefined ? commandOf(command) : commandOf(IN_SLOTS, formatRanges(slots), command);
}
