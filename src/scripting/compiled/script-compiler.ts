import { ownCopy } from '../../lib/own-bytes.ts';
import { type LogVersion, NEWEST_VERSION, SINCE } from '../../protocol/redis/log-version.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { ScriptHost } from '../scripts/script-host.ts';
import type { ScriptCall } from '../scripts/script-runner.ts';
import { chargeOfRun, type FastRun, type FastTier, isShort, MAX_SHORT_STEPS } from '../scripts/short-runs.ts';
import { readBytecode } from './bytecode.ts';
import { CallJournal } from './call-journal.ts';
import { generate, instantiate } from './code-generator.ts';
import { LuaString } from './lua-string.ts';
import { FALLBACK, fallBack, type KnownStrings, meter } from './meter.ts';
import { NativeCalls } from './native-calls.ts';
import { Runtime } from './runtime.ts';
import type { LuaFunction } from './table.ts';

/** A compiled run must be short even if it takes this many times the steps of the meter's bound. */
const MARGIN = 2;
/** The limit on that bound, and on the steps that Lua takes to compile the script. */
export const BUDGET = MAX_SHORT_STEPS / (1 + MARGIN);
/** Starting and ending a run, and one garbage collection of the libraries. That of the script takes less than an eighth of its compilation. */
const STEPS_PER_RUN = 20_000;

/** Larger scripts are not compiled, because that cannot pause. No table constructor within them needs a wide `SETLIST`. */
const MAX_SOURCE_BYTES = 96 << 10;
const MAX_INSTRUCTIONS = 8_000;
const MAX_GENERATED_BYTES = 512 << 10;
/** The limits of the cache: on its scripts, compiled or not, and on the Lua and JavaScript source of the compiled ones. */
const MAX_SCRIPTS = 1_000;
const MAX_CACHED_BYTES = 4 << 20;
/** What compiling counts in the time slice. */
const STEPS_PER_GENERATED_BYTE = 20;
/** The meter's bound is about this many times the time that a compiled run takes, in steps. */
const OVERESTIMATE = 10;
/** A script that keeps falling back is tried again after this many times its warm-up. */
const MAX_BACKOFF = 20;

/** Lua's string table has at least this many chains, and the names in its libraries add at most so much to one. */
const STRING_CHAINS = 256;
const LIBRARY_STRINGS: KnownStrings = { longestChain: 8, maxLength: 160 };

export interface CompilerOptions {
  /** How often a script runs in WebAssembly before it is compiled. */
  readonly warmUpRuns: number;
  /** For tests: the number of commands after which the next run falls back. */
  readonly maxCalls?: () => number;
}

interface Program {
  readonly source: Buffer;
  /** Other buffers that were found to equal `source`. */
  readonly copies: WeakSet<Uint8Array>;
  readonly main: LuaFunction;
  readonly strings: KnownStrings;
  readonly compileSteps: number;
  readonly bytes: number;
}

interface Script {
  program: Program | undefined;
  /** The runs that are left to WebAssembly before the next attempt. Infinite if it cannot be compiled. */
  skippedRuns: number;
  /** How many to skip after the next fallback. It doubles with each in a row. */
  backoff: number;
}

/**
 * Compiles a node's frequent scripts to JavaScript, and runs them. This is only an optimization: a run either has
 * exactly the result that it has in WebAssembly, or falls back to that.
 */
export class ScriptCompiler implements FastTier {
  readonly stats = { runs: 0, fallbacks: 0, bytes: 0 };
  readonly #options: CompilerOptions;
  readonly #natives: NativeCalls;
  readonly #runtime: Runtime;
  /** By SHA-1, oldest first. */
  readonly #scripts = new Map<string, Script>();

  /** @param module Lua in WebAssembly. */
  constructor(module: Uint8Array, options: CompilerOptions = { warmUpRuns: 50 }) {
    this.#options = options;
    this.#natives = new NativeCalls(NEWEST_VERSION, module);
    this.#runtime = new Runtime(NEWEST_VERSION, this.#natives);
  }

  run(call: ScriptCall, version: LogVersion, host: ScriptHost, reply: ReplyWriter): FastRun | undefined {
    // One runtime serves all these versions. Of its globals, only `server` is missing in some.
    if (version < SINCE.shortScripts || call.source.length > MAX_SOURCE_BYTES) return undefined;
    if (version < SINCE.laterLua && mentionsServer(call.source)) return undefined;
    const script = this.#scripts.get(call.sha) ?? this.#add(call.sha);
    if (script.skippedRuns > 0) return void script.skippedRuns--;
    const isNew = script.program === undefined;
    const program = script.program ?? this.#install(script, this.#compile(call));
    if (program === undefined) return { steps: BUDGET, fallback: host };
    if (!isCompiledFrom(program, call.source)) return undefined;

    const journal = new CallJournal(host, this.#options.maxCalls?.() ?? Number.POSITIVE_INFINITY);
    const hasEnded = this.#attempt(program, call, journal, reply);
    script.skippedRuns = hasEnded ? 0 : script.backoff;
    script.backoff = hasEnded ? 0 : Math.min(2 * script.backoff + 1, MAX_BACKOFF * this.#options.warmUpRuns);
    const steps = (BUDGET - Math.max(0, meter.left)) / OVERESTIMATE;
    return {
      steps: isNew ? steps + STEPS_PER_GENERATED_BYTE * program.bytes : steps,
      fallback: hasEnded ? undefined : journal.rewind(),
    };
  }

  /** @returns false after a fallback. */
  #attempt({ main, compileSteps, strings }: Program, call: ScriptCall, host: ScriptHost, reply: ReplyWriter): boolean {
    const replyStart = reply.byteLength;
    meter.begin(BUDGET - STEPS_PER_RUN - (compileSteps >>> 3), strings);
    try {
      this.#runtime.run(main, call, host, reply);
      if (!isShort(compileSteps, MARGIN * (BUDGET - meter.left), chargeOfRun(call, host))) fallBack();
      this.stats.runs++;
      return true;
    } catch (error) {
      if (error !== FALLBACK) throw error;
      reply.truncate(replyStart);
      this.stats.fallbacks++;
      return false;
    }
  }

  #compile(call: ScriptCall): Program | undefined {
    const dumped = this.#natives.dump(call, BUDGET);
    if (dumped === undefined) return undefined;
    const { main, instructions, strings } = readBytecode(dumped.bytecode);
    if (instructions > MAX_INSTRUCTIONS) return undefined;
    const generated = generate(main, this.#runtime.globals);
    if (generated.source.length > MAX_GENERATED_BYTES) return undefined;
    const compiled = instantiate(generated);
    if (compiled === undefined) return undefined;
    return {
      source: ownCopy(call.source),
      copies: new WeakSet(),
      main: compiled,
      strings: collisionsOf(strings),
      compileSteps: dumped.steps,
      bytes: call.source.length + generated.source.length,
    };
  }

  // The cache

  #add(sha: string): Script {
    const script = { program: undefined, skippedRuns: this.#options.warmUpRuns, backoff: 0 };
    this.#scripts.set(sha, script);
    this.#evict();
    return script;
  }

  #install(script: Script, program: Program | undefined): Program | undefined {
    script.program = program;
    if (program === undefined) script.skippedRuns = Number.POSITIVE_INFINITY;
    else this.stats.bytes += program.bytes;
    this.#evict();
    return program;
  }

  #evict(): void {
    for (const [sha, { program }] of this.#scripts) {
      if (this.#scripts.size <= MAX_SCRIPTS && this.stats.bytes <= MAX_CACHED_BYTES) return;
      this.#scripts.delete(sha);
      this.stats.bytes -= program?.bytes ?? 0;
    }
  }
}

/** A collision of SHA-1 must not make replicas diverge. */
function isCompiledFrom(program: Program, source: Uint8Array): boolean {
  if (program.copies.has(source)) return true;
  if (!program.source.equals(source)) return false;
  program.copies.add(source);
  return true;
}

function collisionsOf(strings: ReadonlySet<string>): KnownStrings {
  const chains = new Uint32Array(STRING_CHAINS);
  let { maxLength } = LIBRARY_STRINGS;
  for (const text of strings) {
    chains[LuaString.ofText(text).hash & (STRING_CHAINS - 1)]!++;
    maxLength = Math.max(maxLength, text.length);
  }
  return { longestChain: Math.max(...chains) + LIBRARY_STRINGS.longestChain, maxLength };
}

function mentionsServer({ buffer, byteOffset, length }: Uint8Array): boolean {
  return Buffer.from(buffer, byteOffset, length).includes('server');
}
