/** Quotes a word for the shell. */
export function quoted(word: string): string {
  return /^[\w.:,/@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
