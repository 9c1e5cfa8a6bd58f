import type { Arguments } from '../arguments.ts';

export type Tags = readonly [open: string, close: string];

export interface Summary {
  readonly fragments: number;
  /** About how many words surround the matches of a fragment. */
  readonly words: number;
  readonly separator: string;
}

/** What becomes of one field. */
export interface Style {
  readonly tags?: Tags;
  readonly summary?: Summary;
}

/** The `HIGHLIGHT` and `SUMMARIZE` options of a search. */
export class Markup {
  /** From the options without `FIELDS`. */
  general: Style | undefined;
  readonly byField = new Map<string, Style>();

  /** @throws CommandError */
  parse(option: 'HIGHLIGHT' | 'SUMMARIZE', args: Arguments): this {
    const names = args.accept('FIELDS') ? args.list() : [];
    const style = option === 'HIGHLIGHT' ? { tags: parseTags(args) } : { summary: parseSummary(args) };
    if (names.length === 0) this.general = { ...this.general, ...style };
    for (const name of names) this.byField.set(name, { ...this.byField.get(name), ...style });
    return this;
  }

  styleOf(name: string): Style | undefined {
    return this.byField.has(name) ? { ...this.general, ...this.byField.get(name) } : this.general;
  }
}

function parseTags(args: Arguments): Tags {
  return args.accept('TAGS') ? [args.text(), args.text()] : ['<b>', '</b>'];
}

function parseSummary(args: Arguments): Summary {
  const summary = { fragments: 3, words: 20, separator: '... ' };
  for (;;) {
    if (args.accept('FRAGS')) summary.fragments = args.count();
    else if (args.accept('LEN')) summary.words = args.count();
    else if (args.accept('SEPARATOR')) summary.separator = args.text();
    else return summary;
  }
}
