import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { CommandEvents } from '../../commands/execution/command-events.ts';
import type { DatabaseSelection } from '../../commands/execution/database-selection.ts';
import type { Executor } from '../../commands/execution/executor.ts';
import type { AclLogEvent } from '../../commands/permissions/users.ts';
import type { NodeHost, ScriptingHost } from '../../engine-host/engine-host.ts';
import type { Request } from '../../engine-host/strong-request.ts';
import type { ChannelSpace } from '../../protocol/redis/channel-space.ts';
import type { KeyWatcher } from '../../storage/observers.ts';
import type { ChangeListener } from '../../types/dataset/changes.ts';
import { INTERNAL_INDEX } from '../../types/dataset/databases.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import type { KeyEvent } from '../../types/dataset/key-events.ts';
import { MAY_HAVE_LOST, type RefusedPush } from './blocked-clients/undo-parts.ts';
import type { Replica } from './replica.ts';

export interface SideEffectPorts
  extends Pick<NodeHost, 'log'>,
    Pick<ScriptingHost, 'publish'>,
    Partial<Pick<ScriptingHost, 'calledByScript' | 'countReads' | 'refused'>> {
  /** The number of the keyspace's first database. */
  readonly firstDb: number;
  readonly keyspaceEvents?: Pick<NodeHost['keyspaceEvents'], 'hasCommandEvents' | 'has' | 'publish'>;
  /** Marks the changed keys that blocked clients wait for. */
  listenerOf?(dataset: Dataset): ChangeListener;
  /** An entry has evicted a key. */
  evicted?(): void;
}

/**
 * What commands cause outside the replica: messages, keyspace events, invalidations, log lines and statistics. Every
 * replica runs a write, so most of these happen only on the one that replies.
 */
export class SideEffects {
  /** Whether this replica replies to the current request. */
  isReplying = false;
  /** Gets every change, with the client that made it. */
  watcher: KeyWatcher | undefined;
  readonly events: CommandEvents;
  readonly #ports: SideEffectPorts;
  readonly #replica: Replica;
  readonly #executor: Executor;
  readonly #selection: DatabaseSelection;
  /** 0 if the request does not name its client. */
  #clientId = 0;
  /** The lookups of the current command that have found nothing. */
  #misses = 0;

  constructor(replica: Replica, executor: Executor, selection: DatabaseSelection, ports: SideEffectPorts) {
    this.#ports = ports;
    this.#replica = replica;
    this.#executor = executor;
    this.#selection = selection;
    this.events = new CommandEvents(
      ({ db, key, event }) => ports.keyspaceEvents!.publish(db, key, event),
      () => selection.selected,
    );
    replica.databases.observe(dataset => dataset.dbIndex !== INTERNAL_INDEX && this.#listenTo(dataset));
  }

  #listenTo(dataset: Dataset): void {
    const changed = (slot: number, key: Buffer): void =>
      this.watcher?.changed(slot, key, this.#clientId, dataset.dbIndex);
    if (this.#ports.listenerOf !== undefined) dataset.listen(this.#ports.listenerOf(dataset));
    dataset.listen({
      missed: key => {
        this.#misses++;
        this.#executor.keys.events?.missed(key);
      },
      expired: key => {
        if (this.#replica.expiresByLog) this.#notify(dataset, key, 'expired');
      },
      changed,
      expiryChanged: changed,
      cleared: () => this.watcher?.changedAll(),
      swapped: () => this.watcher?.changedAll(),
    });
  }

  /** @returns the collector of the request's keyspace events, if they are wanted. */
  beginRequest({ caller, selection }: Request, isReplying: boolean): CommandEvents | undefined {
    this.isReplying = isReplying;
    this.#clientId = caller?.clientId ?? 0;
    if (!isReplying || selection?.dbIndex === INTERNAL_INDEX || !this.#ports.keyspaceEvents?.hasCommandEvents)
      return undefined;
    this.events.begin(undefined, []);
    return this.events;
  }

  /** Later changes are not the client's own. */
  endRequest(): void {
    this.#clientId = 0;
  }

  beginCommand(command: RegisteredCommand, args: readonly Buffer[]): void {
    this.#executor.keys.events?.begin(
      command.event,
      this.#ports.keyspaceEvents!.has('keymiss') ? command.keysRead(args) : [],
    );
    this.#misses = 0;
  }

  /** Counts hits and misses. A command may look up a key more than once. One that needs several time slices is not counted. */
  endCommand(command: RegisteredCommand, args: readonly Buffer[]): void {
    if (command.isWrite || !this.isReplying || command.isOnScripts || this.#executor.isRunning) return;
    const keys = command.keyIndexes(args).length;
    const misses = Math.min(keys, this.#misses);
    this.#ports.countReads?.(keys - misses, misses);
  }

  calledByScript(command: RegisteredCommand, args: readonly Buffer[]): void {
    if (this.isReplying) this.#ports.calledByScript?.(this.#selection.selected, command, args);
  }

  publish(space: ChannelSpace, channel: Buffer, payload: Buffer): void {
    if (this.isReplying) this.#ports.publish(space, channel, payload);
  }

  denied(refusal: AclLogEvent): void {
    if (this.isReplying) this.#ports.refused?.(refusal);
  }

  evicted(key: Buffer): void {
    this.#ports.evicted?.();
    this.#notify(this.#executor.keys.dataset, key, 'evicted');
  }

  /** The key has expired on its way from another shard. */
  expiredInTransit(dataset: Dataset, key: Buffer): void {
    if (dataset.dbIndex !== INTERNAL_INDEX) this.#notify(dataset, key, 'expired');
  }

  /** Popped elements could not be pushed back. */
  lost({ key, error }: RefusedPush): void {
    const db = this.#ports.firstDb + this.#executor.keys.dataset.dbIndex;
    if (this.isReplying) this.#ports.log.warn(MAY_HAVE_LOST, { db, key: key.toString(), reason: error });
  }

  #notify({ dbIndex }: Dataset, key: Buffer, event: KeyEvent): void {
    if (this.isReplying) this.#ports.keyspaceEvents?.publish(this.#ports.firstDb + dbIndex, key, event);
  }
}
