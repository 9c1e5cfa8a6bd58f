import { RdbFormatError } from './rdb-error.ts';

/** Decodes one of Coterie's own auxiliary fields. @param what names it in the error. @throws RdbFormatError */
export function decodeJsonField<T>(json: Buffer, parse: (value: unknown) => T | undefined, what: string): T {
  try {
    const parsed = parse(JSON.parse(json.toString()));
    if (parsed !== undefined) return parsed;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw new RdbFormatError(`${what} is damaged`);
}
