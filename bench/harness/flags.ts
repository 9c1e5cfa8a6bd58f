import { type ParseArgsConfig, parseArgs } from 'node:util';

type Flags = NonNullable<ParseArgsConfig['options']>;

/** Parses the flags of this process. Prints one line and exits with status 2 when they are invalid. */
export function readFlags<const F extends Flags>(options: F) {
  return orRefuse(() => parseArgs({ options, allowPositionals: false }).values);
}

/** Parses a number. @throws an Error that names the allowed range. */
export function numberFlag(name: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (text.trim() === '' || !(value >= min && value <= max)) {
    throw new Error(`--${name}: "${text}" is not allowed; expected a number from ${min} to ${max}`);
  }
  return value;
}

/** Returns the result of `read`. If it throws, prints the message and exits with status 2. */
export function orRefuse<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n`);
    process.exit(2);
  }
}

/** The command that repeats this run, without the output flags. @param script such as `bench -- join` */
export function commandLine(script: string): string {
  const args = process.argv.slice(2);
  const shown = args.filter((arg, index) => !/^--json/.test(arg) && args[index - 1] !== '--json');
  return ['npm run', script, ...shown].join(' ');
}

/** Parses a comma-separated choice, in any case; by default everything. @throws an Error that names what is allowed. */
export function listFlag<T extends string>(name: string, text: string | undefined, allowed: readonly T[]): T[] {
  const known = allowed.map(word => word.toLowerCase());
  const words = text?.toLowerCase().split(',') ?? known;
  const unknown = words.find(word => !known.includes(word));
  if (unknown !== undefined)
    throw new Error(`--${name}: "${unknown}" is not allowed; expected some of ${known.join(', ')}`);
  return allowed.filter(word => words.includes(word.toLowerCase()));
}
