import { Failure } from './failure.ts';

/** Parses `--map from=to,…`. @throws Failure with status 2 */
export function parseDatabaseMap(text: string | undefined): (readonly [from: number, to: number])[] {
  const pairs = (text?.split(',') ?? []).map(parsePair);
  const repeated = pairs.find(([from], i) => pairs.findIndex(([other]) => other === from) < i);
  if (repeated !== undefined)
    throw new Failure(2, `--map: database ${repeated[0]} is named twice; expected one target for each database`);
  return pairs;
}

function parsePair(text: string): readonly [from: number, to: number] {
  const match = /^(\d{1,5})=(\d{1,5})$/.exec(text);
  if (match === null)
    throw new Failure(2, `--map: ${JSON.stringify(text)} is not allowed; expected two databases, such as 0=3`);
  return [Number(match[1]), Number(match[2])];
}
