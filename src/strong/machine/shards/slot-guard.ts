import type { RegisteredCommand } from '../../../commands/core/registered-command.ts';
import { CROSS_SLOT, READ_ONLY } from '../../../commands/syntax/errors.ts';
import type { Request } from '../../../engine-host/strong-request.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import { nestedScopeOf, type Scope, scopeOf } from './request-scope.ts';
import { FIRST_MAP, isSharded, ownerOf, ROOT_SHARD, serverOf, splitByServer } from './shard-map.ts';
import type { ShardState } from './shard-state.ts';

const OTHER_SLOT = 'ERR Script attempted to access keys that do not hash to the same slot';
const NO_SLOT = 'ERR Script attempted to access a non local key in a cluster node: pass a key of that slot in KEYS';
const NOT_OWNED = 'ERR Script attempted to access a non local key in a cluster node';
const FROZEN = 'ERR Script attempted to access a key whose slot is moving to another shard';

/** In the state machine: confines requests and their scripts to the slots that the shard serves. */
export class SlotGuard {
  readonly #shard: ShardState;
  readonly #wouldRefuse: (command: string) => void;
  #map = FIRST_MAP;
  #isEnforcing = false;
  #request: Request | undefined;
  /** Without shards it is only computed for scripts. */
  #scope: Scope | undefined;
  /**
   * Whether the rest of the batch must not run. A request on several slots has been turned away, and a later one on
   * some of them would overtake it.
   */
  endsBatch = false;

  /** @param wouldRefuse reports what only a sharded keyspace would have refused. */
  constructor(shard: ShardState, wouldRefuse: (command: string) => void) {
    this.#shard = shard;
    this.#wouldRefuse = wouldRefuse;
  }

  beginBatch(): void {
    this.#map = this.#shard.map;
    this.#isEnforcing = this.#shard.id !== ROOT_SHARD || isSharded(this.#map);
    this.endsBatch = false;
  }

  endBatch(): void {
    this.#request = undefined;
  }

  /** Call this before each request, on all replicas. If it returns false, the reply is `NOT_SERVED`. */
  admits(request: Request): boolean {
    this.#request = request;
    this.#scope = this.#isEnforcing ? scopeOf(request) : undefined;
    if (this.#scope === undefined || this.#covers(this.#scope, request)) return true;
    this.endsBatch = this.#scope.kind !== 'slot';
    return false;
  }

  /** Like `admits`, for a request outside any batch. */
  admitsAlone(request: Request): boolean {
    this.beginBatch();
    const isAdmitted = this.admits(request);
    this.endBatch();
    return isAdmitted;
  }

  /** Whether the admitted request changes scripts or functions that other shards copy. */
  get changesSharedScripts(): boolean {
    return this.#scope?.kind === 'scripts';
  }

  /** Whether the client may have sent the admitted request to other masters too. */
  get mayBeRepeated(): boolean {
    return this.#request?.caller?.shards !== undefined;
  }

  #covers(scope: Scope, { commands }: Request): boolean {
    switch (scope.kind) {
      case 'keyless':
      case 'scripts':
        return true;
      case 'slot':
        return this.#serves(scope.slot);
      case 'run':
        return scope.slots.every(slot => slot !== undefined && this.#serves(slot));
      case 'keys':
        return commands[0]!.every((key, i) => i === 0 || (i - 1) % scope.step > 0 || this.#serves(slotOf(key)));
      case 'slots':
        return (
          scope.ranges?.every(range => splitByServer(this.#map, range).every(({ first }) => this.#serves(first))) ===
          true
        );
      case 'refused':
        // The client's node replies with the error, once it has learned of the shards.
        return false;
    }
  }

  #serves(slot: number): boolean {
    return serverOf(this.#map, slot) === this.#shard.id;
  }

  /** @returns the error if a script of the current request may not make this call. */
  checkCall(command: RegisteredCommand, args: readonly Buffer[], isReplying: boolean): string | undefined {
    const caller = this.#request?.caller;
    if (caller?.isOnReplica && command.isWrite) return READ_ONLY;
    // Even a keyspace with one shard may have masters without slots.
    const isEnforcing = this.#isEnforcing || caller?.shards?.length === 0;
    if (!isEnforcing && !isReplying) return undefined;
    const error = this.#errorOfCall(command, args);
    if (error === undefined || isEnforcing) return error;
    this.#wouldRefuse(`${command.fullName} in a script`);
    return undefined;
  }

  /** As in Redis Cluster, a script without `KEYS` may use all keys of its master. That is atomic only within one shard. */
  #errorOnMaster(command: RegisteredCommand, args: readonly Buffer[], shards: readonly number[]): string | undefined {
    const listsKeys = command.definition.scope === 'keyspace' && !command.isWrite;
    const called = listsKeys ? undefined : nestedScopeOf(command, args);
    if (called?.kind === 'keyless') return undefined;
    if (called?.kind === 'refused') return called.error === CROSS_SLOT ? OTHER_SLOT : called.error;
    if (shards.length !== 1 || shards[0] !== this.#shard.id)
      return `ERR Script without KEYS needs a master with one shard, and this one leads ${shards.length}: pass a key in KEYS, or use SCAN`;
    if (called?.kind !== 'slot' || this.#serves(called.slot)) return undefined;
    return ownerOf(this.#map, called.slot) === this.#shard.id ? FROZEN : NOT_OWNED;
  }

  #errorOfCall(command: RegisteredCommand, args: readonly Buffer[]): string | undefined {
    this.#scope ??= scopeOf(this.#request!);
    // The request has been counted as a whole.
    if (this.#scope.kind === 'refused') return undefined;
    if (command.hasOneKey && this.#scope.kind === 'slot')
      return slotOf(args[1]!) === this.#scope.slot ? undefined : OTHER_SLOT;
    const shards = this.#request!.caller?.shards;
    if (shards !== undefined) return this.#errorOnMaster(command, args, shards);
    const called = nestedScopeOf(command, args);
    if (called.kind === 'refused') return called.error === CROSS_SLOT ? OTHER_SLOT : called.error;
    if (called.kind !== 'slot') return undefined;
    if (this.#scope.kind !== 'slot') return NO_SLOT;
    return called.slot === this.#scope.slot ? undefined : OTHER_SLOT;
  }
}
