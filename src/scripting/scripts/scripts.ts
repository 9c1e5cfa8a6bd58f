import type { ScriptAccess } from '../../commands/core/context.ts';
import type { CommandKeys } from '../../commands/execution/command-keys.ts';
import { maxTextBytesIn } from '../../commands/syntax/arguments.ts';
import { NOT_AN_INTEGER } from '../../commands/syntax/errors.ts';
import { SOURCE_COPIES } from '../../lib/copy-factors.ts';
import { sha1Hex } from '../../lib/sha.ts';
import { keysAndArguments } from './call-arguments.ts';
import type { Execution } from './execution.ts';
import { HEAP_BYTES_PER_SCRIPT, type ScriptCache } from './script-cache.ts';
import { parseShebang, type Shebang } from './shebang.ts';

const NO_SCRIPT = 'NOSCRIPT No matching script. Please use EVAL.';
const CACHE_IS_FULL = 'ERR the cache has no room for more scripts: SCRIPT FLUSH empties it';
const SHA_LENGTH = 40;

/** `EVAL` and `SCRIPT`, as the replicas of a keyspace execute them. */
export class Scripts implements ScriptAccess {
  readonly #keys: CommandKeys;
  readonly #cache: ScriptCache;
  readonly #execution: Execution;
  /** By the source in the cache. */
  readonly #shebangs = new WeakMap<Buffer, Shebang>();

  constructor(keys: CommandKeys, cache: ScriptCache, execution: Execution) {
    this.#keys = keys;
    this.#cache = cache;
    this.#execution = execution;
  }

  load(source: Buffer): void {
    const { reply, memory } = this.#keys;
    const sha = sha1Hex(source);
    if (!this.#cache.get(sha)?.isLoaded) memory.require(HEAP_BYTES_PER_SCRIPT * this.#cache.count, 'heap');
    const error = this.#compileErrorOf(sha, source) ?? (this.#cache.load(sha, source) ? undefined : CACHE_IS_FULL);
    if (error === undefined) reply.bulkString(sha);
    else reply.errorBytes(error);
  }

  /** Caches a script as `EVAL` does, without running it. */
  cache(source: Buffer): void {
    if (this.#recordUse(sha1Hex(source), source)) this.#keys.reply.ok();
  }

  exists(shas: readonly Buffer[]): void {
    const { reply } = this.#keys;
    reply.array(shas.length);
    for (const sha of shas)
      reply.integer(sha.length === SHA_LENGTH && this.#cache.get(shaOf(sha)) !== undefined ? 1 : 0);
  }

  flush(): void {
    this.#cache.flush();
    this.#keys.reply.ok();
  }

  evaluate(args: readonly Buffer[], { isReadOnly, isByHash }: { isReadOnly: boolean; isByHash: boolean }): void {
    const [, script] = args as [Buffer, Buffer];
    if (!isByHash) this.#evaluate(args, isReadOnly, sha1Hex(script), script);
    else if (script.length === SHA_LENGTH) this.#evaluate(args, isReadOnly, shaOf(script), undefined);
    else this.#keys.reply.error(NO_SCRIPT);
  }

  #evaluate(args: readonly Buffer[], isReadOnly: boolean, sha: string, given: Buffer | undefined): void {
    const { reply } = this.#keys;
    const callArguments = keysAndArguments(args, NOT_AN_INTEGER);
    if (typeof callArguments === 'string') return reply.error(callArguments);
    const cached = this.#cache.get(sha);
    const source = cached?.source ?? given;
    if (source === undefined) return reply.error(NO_SCRIPT);
    if (!cached?.isLoaded && !this.#recordUse(sha, source)) return;
    const parse = (): Shebang => parseShebang(source) as Shebang;
    const shebang = source === given ? parse() : this.#shebangs.getOrInsertComputed(source, parse);
    const call = { sha, source: shebang.source, keys: callArguments.keys, args: callArguments.args };
    this.#execution.run(call, shebang, isReadOnly);
  }

  /** @returns false if the script cannot run now. */
  #recordUse(sha: string, source: Buffer): boolean {
    const { reply } = this.#keys;
    const { isLocal } = this.#execution;
    const isNew = this.#cache.get(sha) === undefined;
    if (isNew && isLocal) {
      // All replicas must cache the script for a later EVALSHA.
      this.#execution.requireEntry();
      return false;
    }
    const error = isNew ? this.#compileErrorOf(sha, source) : undefined;
    if (error !== undefined) {
      reply.errorBytes(error);
      return false;
    }
    if (isNew) this.#cache.add(sha, source);
    else if (!isLocal) this.#cache.use(sha);
    return true;
  }

  /** Why the source is not a valid script, in latin1. */
  #compileErrorOf(sha: string, source: Buffer): string | undefined {
    const shebang = parseShebang(source, maxTextBytesIn(this.#keys.logVersion));
    if (typeof shebang === 'string') return shebang;
    this.#keys.memory.require(SOURCE_COPIES * source.length);
    const error = this.#execution.check({ sha, source: shebang.source });
    return error && `ERR Error compiling script (new function): ${error}`;
  }
}

function shaOf(argument: Buffer): string {
  return argument.toString('latin1').toLowerCase();
}
