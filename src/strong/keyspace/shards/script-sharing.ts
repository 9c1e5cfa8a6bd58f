import { knownCommand } from '../../../commands/execution/command-lookup.ts';
import type { EngineHost } from '../../../engine-host/engine-host.ts';
import type { Request } from '../../../engine-host/strong-request.ts';
import { sha1Hex } from '../../../lib/sha.ts';
import { integerIn, stringsIn } from '../../../protocol/resp/encoded-reply.ts';
import type { EncodedCopy } from '../../machine/shards/script-copies.ts';
import { CACHE_SCRIPT, EXPORT_SCRIPTS, IMPORT_SCRIPTS, LIST_SCRIPTS } from '../../machine/shards/shard-commands.ts';
import { decodeMap, isSharded, ROOT_SHARD, runsOf, type ShardId } from '../../machine/shards/shard-map.ts';
import { encodeStrong } from '../../member/messages.ts';
import type { ShardSet } from './shard-set.ts';
import { call, runForEach, runTask, type Task, TaskError } from './shard-tasks.ts';

/** How long a node assumes that all shards have a script of `EVAL`, and for how many. Caches evict such scripts. */
const SHARED_MS = 60_000;
const MAX_SHARED = 250;

const MAX_COPY_ATTEMPTS = 5;
const CHECK_INTERVAL_MS = 1_000;

type Done = (problem: string | undefined) => void;

/** Waiting for a shard that is down would hold up the clients of the others. @throws TaskError */
function checkLeader(shards: ShardSet, id: ShardId): void {
  const view = shards.get(id)?.view;
  if (view?.isBootstrapped && !view.hasLeader && !view.hasHeardLeader) throw new TaskError(`shard ${id} has no leader`);
}

/** Gives a shard the scripts and functions that the root shard has now, if they are newer (`script-copies.ts`). */
export function* copyScripts(shards: ShardSet, to: ShardId): Task<void> {
  for (const id of [ROOT_SHARD, to]) checkLeader(shards, id);
  for (let attempt = 0; attempt < MAX_COPY_ATTEMPTS; attempt++) {
    const [listed] = stringsIn(yield* call(shards, to, 'read', LIST_SCRIPTS));
    const [map, ...copy] = stringsIn(yield* call(shards, ROOT_SHARD, 'read', EXPORT_SCRIPTS, listed!));
    shards.learn(decodeMap(map!));
    if (integerIn(yield* call(shards, to, 'write', IMPORT_SCRIPTS, ...copy)) === 1) return;
  }
  throw new TaskError(`shard ${to}: its scripts change faster than they can be copied`);
}

/** The complete copies that all shards but the root have. @throws TaskError if any does not respond. */
export function* fetchCopies(shards: ShardSet): Task<readonly EncodedCopy[]> {
  const ids = shards.map.shards.map(({ id }) => id).filter(id => id !== ROOT_SHARD);
  const copies: EncodedCopy[] = [];
  const problems = yield* runForEach(ids, function* (id) {
    const [, ...copy] = stringsIn(yield* call(shards, id, 'read', EXPORT_SCRIPTS, ''));
    copies.push(copy);
  });
  for (const problem of problems.values()) if (problem !== undefined) throw new TaskError(problem);
  return copies;
}

/** Makes the scripts and functions that a client sends available in all shards, before its next command runs. */
export class ScriptSharing {
  readonly #shards: ShardSet;
  readonly #db: number;
  readonly #host: EngineHost;
  /** By SHA-1, oldest first. */
  #sharedUntilMs = new Map<string, number>();
  /** The callers that wait for the next round of copies; undefined while none is running. */
  #waiting: Done[] | undefined;
  /** What `tick` had seen before its last successful round. */
  #copiedState = '';
  #checkMs = 0;

  constructor(shards: ShardSet, db: number, host: EngineHost) {
    this.#shards = shards;
    this.#db = db;
    this.#host = host;
  }

  /** The scripts of the request's `EVAL`s that some shard may lack. A client may follow them with `EVALSHA` on any key. */
  unsharedIn({ commands }: Request): readonly Buffer[] | undefined {
    let sources: Buffer[] | undefined;
    for (const args of commands) {
      const name = knownCommand(args)?.fullName;
      if (name !== 'eval' && name !== 'eval_ro') continue;
      if (this.#host.clock.monotonicMs() < (this.#sharedUntilMs.get(sha1Hex(args[1]!)) ?? 0)) continue;
      sources ??= [];
      if (!sources.some(source => source.equals(args[1]!))) sources.push(args[1]!);
      if (sources.length === MAX_SHARED) break;
    }
    return sources;
  }

  /** A failure is ignored: the `EVAL` needs only its own shard, and reports a syntax error itself. */
  shareSources(sources: readonly Buffer[], done: () => void): void {
    // A flush in the meantime replaces the map, and may remove these scripts too.
    const shared = this.#sharedUntilMs;
    runTask(this.#cacheAndCopy(sources), () => {
      for (const sha of sources.map(source => sha1Hex(source))) {
        shared.delete(sha);
        shared.set(sha, this.#host.clock.monotonicMs() + SHARED_MS);
        if (shared.size > MAX_SHARED) shared.delete(shared.keys().next().value!);
      }
      done();
    });
  }

  *#cacheAndCopy(sources: readonly Buffer[]): Task<void> {
    checkLeader(this.#shards, ROOT_SHARD);
    for (const source of sources) yield* call(this.#shards, ROOT_SHARD, 'write', CACHE_SCRIPT, source);
    yield resume => this.#copyToAll(resume);
  }

  /** Call this after `SCRIPT FLUSH`. A node that misses the message shares its scripts again within `SHARED_MS`. */
  announceFlush(): void {
    this.forgetShared();
    for (const peer of this.#shards.peers()) this.#host.send(peer, encodeStrong(this.#db, { type: 'scripts-flushed' }));
  }

  forgetShared(): void {
    this.#sharedUntilMs = new Map();
  }

  /** Call this after a command such as `SCRIPT FLUSH` or `FUNCTION LOAD` has run in the root shard. */
  shareChange(done: Done): void {
    this.#copyToAll(done);
  }

  /** The leader of the root shard completes the changes of nodes that have died, or could not reach a shard. */
  tick(): void {
    const { root, map } = this.#shards;
    if (
      !isSharded(map) ||
      !root.view.servesAsLeader ||
      this.#waiting !== undefined ||
      this.#host.clock.monotonicMs() < this.#checkMs
    )
      return;
    this.#checkMs = this.#host.clock.monotonicMs() + CHECK_INTERVAL_MS;
    // A shard that was bootstrapped again may have lost its copy.
    const state = [
      root.group.machine.shard.scriptsVersion.get(),
      ...this.#shards.all.map(({ group }) => group.lifeCycle.generation.number),
    ].join();
    if (state === this.#copiedState) return;
    this.#copyToAll(problem => {
      if (problem === undefined) this.#copiedState = state;
    });
  }

  /** Callers that arrive during a round share the next one. */
  #copyToAll(done: Done): void {
    if (this.#waiting === undefined) this.#runRound([done]);
    else this.#waiting.push(done);
  }

  #runRound(callers: readonly Done[]): void {
    const next: Done[] = [];
    this.#waiting = next;
    runTask(this.#round(), problem => {
      this.#waiting = undefined;
      if (next.length > 0) this.#runRound(next);
      for (const done of callers) done(problem);
    });
  }

  /** A copy may bring a map with further shards. One without slots gets its copy with its first transfer. */
  *#round(): Task<void> {
    const copied = new Set([ROOT_SHARD]);
    for (;;) {
      const ids = this.#shards.map.shards.map(({ id }) => id).filter(id => !copied.has(id));
      if (ids.length === 0) return;
      const problems = yield* runForEach(ids, id => copyScripts(this.#shards, id));
      const { map } = this.#shards;
      for (const [id, problem] of problems) {
        if (problem !== undefined && (runsOf(map, id).length > 0 || map.transfer?.to === id))
          throw new TaskError(problem);
        copied.add(id);
      }
    }
  }
}
