import type { CrdtKeys } from '../../src/commands/core/context.ts';
import type { ReplyWriter } from '../../src/protocol/resp/reply-writer.ts';
import { sumOf } from '../../src/storage/operations/increment.ts';
import { conditionHolds, type Mutation, refusalOf } from '../../src/storage/operations/mutation.ts';
import type { LiveValue } from '../../src/storage/operations/outcome.ts';
import { NEVER } from '../../src/storage/records/record.ts';
import type {
  LongRead,
  ReadMode,
  ReadReply,
  ReadsReply,
  WriteReply,
  WritesReply,
  Written,
} from '../../src/types/dataset/dataset-keys.ts';

interface Held {
  readonly value: Buffer;
  readonly expiryAtMs: number;
}

/** When replies are written: at once, or when the test calls them. */
export type Schedule = (write: (reply: ReplyWriter) => void) => void;

/**
 * The keys of one keyspace in a Map. Operations take effect at once; the schedule decides when their replies are
 * written.
 */
export class MemoryKeys implements CrdtKeys {
  readonly held = new Map<string, Held>();
  /** The operations that commands have requested. */
  readonly calls: string[] = [];
  readonly #schedule: Schedule;
  readonly #wallMs: () => number;

  call(args: readonly Buffer[]): void {
    throw new Error(`These keys have only strings, and no ${args[0]}`);
  }

  constructor(schedule: Schedule, wallMs: () => number) {
    this.#schedule = schedule;
    this.#wallMs = wallMs;
  }

  get live(): readonly Buffer[] {
    const keys = [...this.held.keys()].map(name => Buffer.from(name, 'latin1'));
    return keys.filter(key => this.#find(key, false) !== undefined);
  }

  read(key: Buffer, wanted: ReadMode, project: ReadReply): void {
    this.calls.push('read');
    const found = this.#find(key, wanted === 'value' || wanted === 'object');
    this.#schedule(reply => project(reply, found));
  }

  readInSlices(key: Buffer, begin: (value: Uint8Array | undefined) => LongRead): void {
    this.calls.push('readInSlices');
    const read = begin(this.#find(key, true)?.valueInPlace());
    for (let step = 0; step < read.steps && !read.run(step, step + 1);) step++;
    this.#schedule(reply => read.reply(reply));
  }

  readAll(keys: readonly Buffer[], wantsValue: boolean, project: ReadsReply): void {
    this.calls.push('readAll');
    const found = keys.map(key => this.#find(key, wantsValue));
    this.#schedule(reply => project(reply, found));
  }

  set(key: Buffer, value: Buffer): void {
    this.calls.push('set');
    this.held.set(nameOf(key), { value: Buffer.from(value), expiryAtMs: NEVER });
    this.#schedule(reply => reply.ok());
  }

  write(key: Buffer, mutation: Mutation, project: WriteReply): void {
    this.calls.push(`write ${mutation.kind}`);
    const refusal = refusalOf(mutation, this.#find(key, true));
    if (refusal !== undefined) return this.#schedule(reply => reply.error(refusal.error));
    const outcome = this.#apply(key, mutation);
    this.#schedule(reply => project(reply, outcome));
  }

  writeAll(keys: readonly Buffer[], mutationOf: (index: number) => Mutation, project: WritesReply): void {
    this.calls.push(`writeAll ${keys.length}`);
    const outcomes = keys.map((key, i) => this.#apply(key, mutationOf(i)));
    this.#schedule(reply => project(reply, outcomes));
  }

  #find(key: Buffer, wantsValue: boolean): LiveValue | undefined {
    const held = this.held.get(nameOf(key));
    if (held === undefined || (held.expiryAtMs !== NEVER && held.expiryAtMs <= this.#wallMs())) return undefined;
    return {
      length: held.value.length,
      expiryAtMs: held.expiryAtMs,
      writeValue(sink) {
        if (!wantsValue) throw new Error('The value was not asked for');
        sink.bulkRange(held.value, 0, held.value.length);
      },
      valueInPlace: () => held.value,
    };
  }

  #apply(key: Buffer, mutation: Mutation): Written {
    const wantsBefore = mutation.returnBefore === true;
    const before = this.#find(key, wantsBefore);
    const applied = conditionHolds(mutation, before);
    if (applied) this.#store(nameOf(key), mutation, before);
    return { status: 'written', applied, before };
  }

  #store(name: string, mutation: Mutation, before: LiveValue | undefined): void {
    if (mutation.kind === 'delete') this.held.delete(name);
    else if (mutation.kind === 'expire') {
      this.held.set(name, { value: this.held.get(name)!.value, expiryAtMs: mutation.atMs });
    } else if (mutation.kind === 'add') {
      const { sum } = sumOf(before, mutation) as { sum: string };
      this.held.set(name, { value: Buffer.from(sum), expiryAtMs: before?.expiryAtMs ?? NEVER });
    } else {
      const expiry = mutation.kind === 'raise' ? 'keep' : mutation.expiry;
      const expiryAtMs = expiry === 'keep' ? (before?.expiryAtMs ?? NEVER) : expiry;
      this.held.set(name, { value: Buffer.from(mutation.value), expiryAtMs });
    }
  }
}

function nameOf(key: Buffer): string {
  return key.toString('latin1');
}
