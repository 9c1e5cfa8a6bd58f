// Redis gives the commands of a module only the categories that the module names. Coterie 0.6.0 derived those of `FT.*`
// from their flags, as for other commands: `+@read` allowed `FT.INFO`, and `-@admin` left `FT._LIST`. Rules that were
// written then must keep their meaning, so a user has Redis's categories only if its text starts with a mark.

/**
 * `ACL SETUSER` adds this mark. As a first rule it has no other effect, so Redis and earlier versions of Coterie can
 * read a user that has it.
 */
export const REDIS_CATEGORIES_MARK = 'clearselectors';

/** Whether the mark can change the meaning of these canonical rules. */
export function dependsOnMark(rules: string): boolean {
  return / [+-]@(read|write|slow|admin|dangerous|search)\b/.test(rules);
}

export function withoutMark(text: string): string {
  return text.startsWith(REDIS_CATEGORIES_MARK) ? text.slice(REDIS_CATEGORIES_MARK.length + 1) : text;
}
