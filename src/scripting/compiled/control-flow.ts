/*
 * Turns jumps into JavaScript's labelled statements. A loop around a `switch` could express any jump, but V8 would have to
 * merge all variables at each, which makes its code slower and more expensive to compile.
 *
 *     b9:{ … break b9; … }                a jump forward to instruction 9, which follows the braces
 *     l4:for(;;){ … continue l4; … break; }   a jump back to instruction 4, the first in the braces
 *
 * Lua 5.1 has no `goto`, so this fits nearly all functions. The exception is a jump into the middle of a loop, which Lua's
 * compiler can make by shortening a jump to a jump.
 */

/** V8's parser recurses for each level. */
const MAX_DEPTH = 200;

/** Consecutive statements, which are entered only at the first. */
interface Region {
  /** The index of its first instruction. */
  readonly start: number;
  readonly text: string;
  readonly depth: number;
}

/** Collects the basic blocks of one function, in order. */
export class ControlFlow {
  readonly #blocks: Region[] = [];
  /** By target, the start of the first block that jumps forward to it. */
  readonly #firstJumps = new Map<number, number>();
  /** By target, the start of the last block that jumps back to it. */
  readonly #lastJumps = new Map<number, number>();

  add(start: number, text: string): void {
    this.#blocks.push({ start, text, depth: 0 });
  }

  /** The statement for a jump between the blocks that start at these instructions. */
  jump(from: number, to: number): string {
    if (to > from) this.#firstJumps.getOrInsert(to, from);
    else this.#lastJumps.set(to, from);
    return to > from ? `break b${to};` : `continue l${to};`;
  }

  /** All blocks with their labels; undefined if that is impossible. */
  nest(): string | undefined {
    const regions: Region[] = [];
    const loopsByEnd = Map.groupBy(
      [...this.#lastJumps.keys()].sort((a, b) => b - a),
      start => this.#lastJumps.get(start)!,
    );
    /** Joins the regions from the one with this instruction on. */
    const wrap = (from: number, opening: string, closing: string): Region => {
      const inner = regions.splice(regions.findLastIndex(({ start }) => start <= from));
      const text = inner.reduce((joined, region) => joined + region.text, opening) + closing;
      const depth = 1 + inner.reduce((deepest, region) => Math.max(deepest, region.depth), 0);
      regions.push({ start: inner[0]!.start, text, depth });
      return regions.at(-1)!;
    };
    for (const block of this.#blocks) {
      const source = this.#firstJumps.get(block.start);
      if (source !== undefined) wrap(source, `b${block.start}:{`, '}');
      regions.push(block);
      for (const start of loopsByEnd.get(block.start) ?? [])
        if (wrap(start, `l${start}:for(;;){`, 'break;}').start !== start) return undefined;
    }
    return regions.some(({ depth }) => depth > MAX_DEPTH) ? undefined : regions.map(({ text }) => text).join('');
  }
}
