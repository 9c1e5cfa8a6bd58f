const specimens: object[] = [];

/**
 * Keeps an instance of a class alive whose others live only during a command. A full garbage collection that finds no
 * instance frees their hidden class, and V8 then discards all optimized code that has used one.
 */
export function keepShape(specimen: object): void {
  specimens.push(specimen);
}
