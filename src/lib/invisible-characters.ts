/** Control and format characters, and all white space but the space, the tab and line ends. */
const INVISIBLE = /(?![ \t\r\n])[\p{Cc}\p{Cf}\p{Z}]/u;

const NAMES: Readonly<Record<string, string>> = {
  '\u00a0': 'a no-break space',
  '\u00ad': 'a soft hyphen',
  '\u200b': 'a zero-width space',
  '\u2028': 'a line separator',
  '\u202f': 'a narrow no-break space',
  '\u3000': 'an ideographic space',
  '\ufeff': 'a byte-order mark',
};

/** Names the first invisible character, as in ` (contains a no-break space, U+00A0)`. Empty if there is none. */
export function noteOnInvisible(text: string): string {
  const [character] = INVISIBLE.exec(text) ?? [];
  if (character === undefined) return '';
  const code = character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0');
  return ` (contains ${NAMES[character] ?? 'an invisible character'}, U+${code})`;
}
