/** Whether the Levenshtein distance of two words is at most `max`, which must be small. */
export function isWithinEdits(a: string, b: string, max: number): boolean {
  if (Math.abs(a.length - b.length) > max) return false;
  let same = 0;
  while (same < a.length && a[same] === b[same]) same++;
  if (same === a.length || same === b.length) return true;
  if (max === 0) return false;
  const [restOfA, restOfB] = [a.slice(same + 1), b.slice(same + 1)];
  return (
    isWithinEdits(restOfA, restOfB, max - 1) ||
    isWithinEdits(restOfA, b.slice(same), max - 1) ||
    isWithinEdits(a.slice(same), restOfB, max - 1)
  );
}
