export function sum(numbers: Iterable<number>): number {
  let total = 0;
  for (const number of numbers) total += number;
  return total;
}

export function totalLength(parts: readonly { readonly length: number }[]): number {
  let total = 0;
  for (let i = 0; i < parts.length; i++) total += parts[i]!.length;
  return total;
}
