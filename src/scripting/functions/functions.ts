import type { FunctionAccess, LibraryPolicy, ListedLibraries } from '../../commands/core/context.ts';
import type { Executor } from '../../commands/execution/executor.ts';
import { checkPayload } from '../../commands/keys/payload-check.ts';
import { maxTextBytesIn, textOf } from '../../commands/syntax/arguments.ts';
import { matchesGlob } from '../../commands/syntax/glob.ts';
import { ownCopy } from '../../lib/own-bytes.ts';
import { sha1Hex } from '../../lib/sha.ts';
import { LIBRARY } from '../../protocol/rdb/file-items.ts';
import { Payload } from '../../protocol/rdb/payload.ts';
import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import { RdbOutput } from '../../protocol/rdb/rdb-output.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { LF } from '../../protocol/resp/ascii.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { splitInlineArguments } from '../../protocol/resp/inline-arguments.ts';
import type { CommandMemory } from '../../types/dataset/command-memory.ts';
import { keysAndArguments } from '../scripts/call-arguments.ts';
import type { Execution } from '../scripts/execution.ts';
import { HEAP_BYTES_PER_SCRIPT } from '../scripts/script-cache.ts';
import { writeFunctionStats } from './function-stats.ts';
import { Libraries, type Library, type LibraryFunction, MAX_LIBRARIES_BYTES, TOO_LARGE } from './libraries.ts';

/** The pattern for library and function names. */
const NAME = /^\w+$/;
const MAX_NAME_LENGTH = 1_000;

/** A parsed library, whose first line is `#!lua name=…`. */
interface LibraryCode {
  readonly name: string;
  /** The code without the shebang, but with its newline, so that errors report the right line. */
  readonly source: Buffer;
}

/** `FCALL` and `FUNCTION`, as the replicas of a strong keyspace execute them. */
export class Functions implements FunctionAccess {
  readonly #executor: Executor;
  readonly #libraries: Libraries;
  readonly #execution: Execution;
  readonly #mayBeRepeated: () => boolean;

  /** @param mayBeRepeated whether a change succeeds if it has been made already, as through another master. */
  constructor(executor: Executor, libraries: Libraries, execution: Execution, mayBeRepeated: () => boolean) {
    this.#mayBeRepeated = mayBeRepeated;
    this.#executor = executor;
    this.#libraries = libraries;
    this.#execution = execution;
  }

  call(args: readonly Buffer[], isReadOnly: boolean): void {
    const { reply } = this.#executor.keys;
    const called = this.#libraries.findFunction(textOf(args[1]!, this.#executor.keys.logVersion) ?? '');
    if (called === undefined) return reply.error('ERR Function not found');
    const callArguments = keysAndArguments(args, 'ERR Bad number of keys provided');
    if (typeof callArguments === 'string') return reply.error(callArguments);
    const { name, flags, library } = called;
    const { sha, code, steps } = library;
    const call = { sha, source: sourceOf(code), function: name, ...callArguments };
    this.#execution.run(call, { isDeclared: true, has: flag => flags.includes(flag) }, isReadOnly, steps);
  }

  load(code: Buffer, replaces: boolean): void {
    const { reply } = this.#executor.keys;
    const library = this.#libraryOf(code, replaces || this.#isRepeated(code) ? undefined : this.#libraries);
    add([library], this.#libraries);
    reply.bulkString(library.name);
  }

  #isRepeated(code: Buffer): boolean {
    if (!this.#mayBeRepeated()) return false;
    return this.#libraries.get(parseLibraryCode(code, this.#executor.keys.logVersion).name)?.code.equals(code) === true;
  }

  /**
   * Runs a library's code.
   *
   * @param others must not contain a library with the same name.
   * @throws CommandError if the code is not a valid library.
   */
  #libraryOf(code: Buffer, others: Libraries | undefined): Library {
    const { name, source } = parseLibraryCode(code, this.#executor.keys.logVersion);
    if (others?.get(name) !== undefined) throw new CommandError(`ERR Library '${name}' already exists`);
    const sha = sha1Hex(code);
    const { error, steps, functions } = this.#execution.load({ sha, source });
    const { memory } = this.#executor;
    memory.hold(code.length);
    memory.hold(HEAP_BYTES_PER_SCRIPT * functions.length, 'heap');
    memory.require(HEAP_BYTES_PER_SCRIPT * this.#libraries.functionCount, 'heap');
    if (error !== undefined) throw new CommandError(`ERR ${Buffer.from(error, 'latin1')}`);
    if (functions.length === 0) throw new CommandError('ERR No functions registered');
    // Copy the code, so that its log entry is not retained.
    return { name, code: ownCopy(code), sha, steps, functions };
  }

  delete(name: string): void {
    const { reply } = this.#executor.keys;
    if (this.#libraries.delete(name) || this.#mayBeRepeated()) reply.ok();
    else reply.error('ERR Library not found');
  }

  flush(): void {
    this.#libraries.clear();
    this.#executor.keys.reply.ok();
  }

  list({ pattern, withCode }: ListedLibraries): void {
    const { reply } = this.#executor.keys;
    const all = this.#libraries.all();
    const listed = pattern === undefined ? all : all.filter(({ name }) => matchesGlob(name, pattern));
    reply.array(listed.length);
    for (const { name, code, functions } of listed) {
      reply.map(withCode ? 4 : 3);
      reply.bulkString('library_name');
      reply.bulkString(name);
      reply.bulkString('engine');
      reply.bulkString('LUA');
      reply.bulkString('functions');
      reply.array(functions.length);
      for (const each of functions) this.#describe(each);
      if (!withCode) continue;
      reply.bulkString('library_code');
      reply.bulk(code);
    }
  }

  #describe({ name, description, flags }: LibraryFunction): void {
    const { reply } = this.#executor.keys;
    reply.map(3);
    reply.bulkString('name');
    reply.bulkString(name);
    reply.bulkString('description');
    if (description === undefined) reply.nullBulk();
    else reply.bulk(description);
    reply.bulkString('flags');
    reply.set(flags.length);
    for (const flag of flags) reply.simple(flag);
  }

  /** No function is ever running between two commands. */
  stats(): void {
    const { count: libraryCount, functionCount } = this.#libraries;
    writeFunctionStats(this.#executor.keys.reply, { libraryCount, functionCount });
  }

  dump(): void {
    const payload = payloadOf(this.#libraries.all());
    this.#check(payload, () => this.#executor.keys.reply.bulk(payload.seal()));
  }

  restore(bytes: Buffer, policy: LibraryPolicy): void {
    const { logVersion, memory } = this.#executor.keys;
    const payload = new Payload(bytes);
    this.#check(payload, () => this.#restoreNext(codesIn(payload, logVersion, memory), new Libraries(), policy));
  }

  /** Computes a payload's checksum in time slices. */
  #check(payload: Payload, done: () => void): void {
    this.#executor.inSlices(payload.blocks, (from, to) => payload.addBlocks(from, to), done);
  }

  /** Loads the libraries in sequence, in time slices. The replica gets all of them or none. */
  #restoreNext(codes: readonly Buffer[], restored: Libraries, policy: LibraryPolicy): void {
    for (const [i, code] of codes.entries()) {
      if (this.#executor.keys.dataset.work.isSpent)
        return this.#executor.runLater(() => this.#restoreNext(codes.slice(i), restored, policy));
      add([this.#libraryOf(code, restored)], restored);
    }
    this.#join(restored.all(), policy);
  }

  #join(restored: readonly Library[], policy: LibraryPolicy): void {
    const { reply } = this.#executor.keys;
    const existing =
      policy === 'append'
        ? restored.find(({ name, code }) => this.#libraries.get(name) !== undefined && !this.#isRepeated(code))
        : undefined;
    if (existing !== undefined) return reply.error(`ERR Library ${existing.name} already exists`);
    if (policy === 'flush') this.#libraries.clear();
    add(restored, this.#libraries);
    reply.ok();
  }
}

/** @throws CommandError if the libraries are rejected, in which case nothing changes. */
function add(added: readonly Library[], to: Libraries): void {
  const error = to.add(added);
  if (error !== undefined) throw new CommandError(`ERR ${error}`);
}

/** @throws CommandError if the first line is malformed (functions.c, `functionExtractLibMetaData`). */
function parseLibraryCode(code: Buffer, logVersion: number): LibraryCode {
  const fail = (text: string): never => {
    throw new CommandError(`ERR ${text}`);
  };
  if (code.toString('latin1', 0, 2) !== '#!') return fail('Missing library metadata');
  const end = code.indexOf(LF);
  const tokens = end < 0 || end > maxTextBytesIn(logVersion) ? undefined : splitInlineArguments(code.subarray(0, end));
  if (tokens === undefined) return fail('Invalid library metadata');
  const [engine, ...options] = tokens.map(String) as [string, ...string[]];
  const other = options.find(option => !/^name=/i.test(option));
  if (other !== undefined) return fail(`Invalid metadata value given: ${other}`);
  if (options.length > 1) return fail('Invalid metadata value, name argument was given multiple times');
  const name = options[0]?.slice('name='.length);
  if (name === undefined) return fail('Library name was not given');
  if (!NAME.test(name))
    return fail(
      'Library names can only contain letters, numbers, or underscores(_) and must be at least one character long',
    );
  if (name.length > MAX_NAME_LENGTH) return fail(`Library names have at most ${MAX_NAME_LENGTH} characters`);
  if (engine.toLowerCase() !== '#!lua') return fail(`Engine '${engine.slice(2)}' not found`);
  return { name, source: sourceOf(code) };
}

/** The code without its first line. */
function sourceOf(code: Buffer): Buffer {
  return code.subarray(code.indexOf(LF));
}

/** The payload of `FUNCTION DUMP`, without its checksum. */
export function payloadOf(libraries: readonly Library[]): Payload {
  const output = new RdbOutput();
  for (const { code } of libraries) {
    output.u8(LIBRARY);
    output.string(code);
  }
  return Payload.containing([output.view()]);
}

/** The code of each library. @throws CommandError if the payload contains anything else, or too much. */
function codesIn(payload: Payload, logVersion: number, memory: CommandMemory): readonly Buffer[] {
  checkPayload(payload, logVersion);
  const input = new RdbInput(payload.value);
  const codes: Buffer[] = [];
  let bytes = 0;
  try {
    while (input.remaining > 0) {
      if (input.u8() !== LIBRARY) throw new CommandError('ERR given type is not a function');
      const code = input.string();
      codes.push(code);
      bytes += code.length;
      if (bytes > MAX_LIBRARIES_BYTES && logVersion >= SINCE.earlyLibraryRefusal)
        throw new CommandError(`ERR ${TOO_LARGE}`);
      memory.hold(code.length);
      memory.require(HEAP_BYTES_PER_SCRIPT * codes.length, 'heap');
    }
  } catch (error) {
    throw error instanceof RdbFormatError ? new CommandError('ERR Failed loading library payload') : error;
  }
  return codes;
}
