import type { Steps } from '../../lib/steps.ts';
import type { Pace } from '../../lib/time-slices.ts';
import { checkSize } from '../documents/content.ts';
import type { MemoryAccount } from '../memory-account.ts';
import type { Tags } from './markup.ts';
import type { Word } from './matched-text.ts';

/** Short strings are joined this many at a time, because each takes more heap than its characters. */
const PIECES_PER_CHUNK = 512;
const BLOCK_BYTES = 8 << 10;

/** Builds the new value of a field. It holds heap for the value and its chunks, which the caller gives back. */
export class TextBuilder {
  readonly #memory: MemoryAccount;
  readonly #pace: Pace;
  readonly #collapsesSpace: boolean;
  readonly #chunks: string[] = [];
  readonly #pieces: string[] = [];
  #length = 0;
  #endsInSpace = false;

  /** @param collapsesSpace whether a run of whitespace becomes one space. */
  constructor(memory: MemoryAccount, pace: Pace, collapsesSpace: boolean) {
    this.#memory = memory;
    this.#pace = pace;
    this.#collapsesSpace = collapsesSpace;
  }

  /** Adds a range of a text, with tags around these words of it. */
  *addTagged(text: string, start: number, end: number, words: Iterable<Word | undefined>, tags: Tags): Steps<void> {
    let at = start;
    for (const word of words) {
      if (word === undefined) yield;
      else yield* this.add(text.slice(at, word.start) + tags[0] + text.slice(word.start, word.end) + tags[1]);
      at = word?.end ?? at;
    }
    yield* this.add(text.slice(at, end));
  }

  *add(text: string): Steps<void> {
    for (let at = 0; at < text.length; at += BLOCK_BYTES) {
      const given = text.slice(at, at + BLOCK_BYTES);
      const block = this.#collapsesSpace ? given.replace(/[ \t-\r]+/g, ' ') : given;
      this.addVerbatim(this.#endsInSpace && block.startsWith(' ') ? block.slice(1) : block);
      this.#endsInSpace = this.#collapsesSpace && block.endsWith(' ');
      if (this.#pace.spend(200 + 20 * given.length)) yield;
    }
  }

  addVerbatim(text: string): void {
    this.#length += text.length;
    checkSize(this.#length);
    this.#memory.hold(2 * text.length);
    this.#endsInSpace = false;
    if (this.#pieces.push(text) === PIECES_PER_CHUNK) this.#chunks.push(this.#pieces.splice(0).join(''));
  }

  finish(): string {
    return [...this.#chunks, ...this.#pieces].join('');
  }
}
