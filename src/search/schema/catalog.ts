import type { SavedIndex } from '../../protocol/rdb/search-indexes.ts';
import { NEWEST_VERSION } from '../../protocol/redis/log-version.ts';
import { Arguments } from '../arguments.ts';
import { fail, unsupported } from '../errors.ts';
import { parseField } from './field.ts';
import { Schema } from './schema.ts';

/** All that is replicated and saved of an index. */
export interface Definition {
  readonly dbIndex: number;
  readonly name: string;
  /** The arguments of `FT.CREATE` after the name, followed by the fields that `FT.ALTER` has added. */
  readonly args: readonly string[];
  readonly aliases: readonly string[];
}

/** The indexes of a keyspace. It is stored as JSON, in latin1. */
export type Catalog = readonly Definition[];

export const NO_INDEXES: Catalog = [];

/** Each change rewrites the catalog. */
const MAX_INDEXES = 4_096;
const MAX_CATALOG_BYTES = 4 << 20;

/** Definitions are immutable, so a change of the catalog encodes only those that are new. */
const TEXTS = new WeakMap<Definition, string>();
const ENCODINGS = new WeakMap<Catalog, Buffer>();

function textOf(definition: Definition): string {
  return TEXTS.getOrInsertComputed(definition, () => JSON.stringify(definition));
}

/** The result must not be modified. */
export function encodeCatalog(catalog: Catalog): Buffer {
  return ENCODINGS.getOrInsertComputed(catalog, () => Buffer.from(`[${catalog.map(textOf).join()}]`, 'latin1'));
}

/** The parts of two catalogs between their common start and their common end. */
export function differenceOf(before: Catalog, after: Catalog): readonly [removed: Catalog, added: Catalog] {
  const agreeAt = (i: number): boolean =>
    before.at(i) === after.at(i) || textOf(before.at(i)!) === textOf(after.at(i)!);
  const shorter = Math.min(before.length, after.length);
  let [head, tail] = [0, 0];
  while (head < shorter && agreeAt(head)) head++;
  while (head + tail < shorter && agreeAt(-1 - tail)) tail++;
  return [before.slice(head, before.length - tail), after.slice(head, after.length - tail)];
}

export function decodeCatalog(bytes: Buffer): Catalog {
  return JSON.parse(bytes.toString('latin1')) as Catalog;
}

/** @param firstDb the number of the keyspace's first database. */
export function savedIndexes(encoded: Uint8Array, firstDb: number): readonly SavedIndex[] {
  return decodeCatalog(Buffer.from(encoded)).map(({ dbIndex, ...rest }) => ({ db: firstDb + dbIndex, ...rest }));
}

/** @param name that of the index, or an alias. */
export function findDefinition(catalog: Catalog, dbIndex: number, name: string): Definition | undefined {
  return catalog.find(each => each.dbIndex === dbIndex && (each.name === name || each.aliases.includes(name)));
}

/** Redis Stack words this error differently for each command, and libraries compare the whole text. */
export function unknownIndex(command: string, name: string): never {
  if (['ft.search', 'ft.aggregate', 'ft.hybrid'].includes(command)) fail(`No such index ${name}`);
  return fail(command === 'ft.dropindex' ? 'Unknown Index name' : 'Unknown index name');
}

/**
 * Applies a command such as `FT.CREATE`.
 *
 * @param authorize throws unless the client may use that index.
 * @throws CommandError
 */
export function changeCatalog(
  catalog: Catalog,
  dbIndex: number,
  args: readonly string[],
  authorize: (schema: Schema) => void,
  logVersion: number = NEWEST_VERSION,
): Catalog {
  const [command, name] = [args[0]!.toLowerCase(), args[1]!];
  const named = findDefinition(catalog, dbIndex, name);
  const edited = [...catalog];
  const checked = (definition: Definition | undefined): Definition => {
    authorize(new Schema((definition ?? unknownIndex(command, name)).args, logVersion));
    return definition!;
  };
  const update = (definition: Definition, change: Partial<Definition>): void => {
    edited[edited.indexOf(definition)] = checked({ ...definition, ...change });
  };

  if (command === 'ft.create') {
    if (named !== undefined) fail('Index already exists');
    edited.push(checked({ dbIndex, name, args: args.slice(2), aliases: [] }));
  } else if (command === 'ft.dropindex') edited.splice(edited.indexOf(checked(named)), 1);
  else if (command === 'ft.alter') update(checked(named), { args: [...named!.args, ...addedFields(args, logVersion)] });
  else {
    const isAlias = named !== undefined && named.name !== name;
    if (command === 'ft.aliasdel' && !isAlias) fail('Alias does not exist');
    if (command === 'ft.aliasadd' && isAlias) fail('Alias already exists');
    if (named?.name === name) fail('Alias conflicts with an existing index name');
    if (isAlias) update(named, { aliases: named.aliases.filter(alias => alias !== name) });
    if (command !== 'ft.aliasdel') {
      const target = findDefinition(edited, dbIndex, args[2]!);
      if (target === undefined || target.name !== args[2]) fail('Unknown index name (or name is an alias itself)');
      update(target, { aliases: [...target.aliases, name] });
    }
  }
  if (edited.length > MAX_INDEXES || encodeCatalog(edited).length > MAX_CATALOG_BYTES)
    fail(`ERR a keyspace has at most ${MAX_INDEXES} indexes, and ${MAX_CATALOG_BYTES} bytes of definitions`);
  return edited;
}

/** Like `changeCatalog`, but a command whose result is there already changes nothing. */
export const replayChange: typeof changeCatalog = (catalog, dbIndex, args, authorize, logVersion) => {
  const named = findDefinition(catalog, dbIndex, args[1]!);
  if (!isInEffect(args, named)) return changeCatalog(catalog, dbIndex, args, authorize, logVersion);
  if (named !== undefined) authorize(new Schema(named.args));
  return catalog;
};

function isInEffect([command, name, ...rest]: readonly string[], named: Definition | undefined): boolean {
  const endsWith = (tail: readonly string[]): boolean =>
    tail.length > 0 && tail.every((arg, i) => arg === named?.args.at(i - tail.length));
  switch (command!.toLowerCase()) {
    case 'ft.create':
      if (named === undefined) return false;
      return (
        (named.name === name && named.args.length === rest.length && endsWith(rest)) ||
        fail('the name is in use, with another definition')
      );
    case 'ft.alter':
      return endsWith(rest.slice(2));
    case 'ft.aliasadd':
    case 'ft.aliasupdate':
      return named?.aliases.includes(name!) === true && named.name === rest[0];
    case 'ft.dropindex':
    case 'ft.aliasdel':
      new Arguments(rest).end();
      return named === undefined;
    default:
      return unsupported(command!);
  }
}

function addedFields(args: readonly string[], logVersion: number): readonly string[] {
  const options = new Arguments(args, 2);
  if (options.accept('SKIPINITIALSCAN')) unsupported('SKIPINITIALSCAN');
  if (!options.accept('SCHEMA')) fail('ALTER must be followed by SCHEMA');
  if (!options.accept('ADD')) fail('Unknown action passed to ALTER SCHEMA');
  // Appended to the definition, a stray option would change the last field.
  parseField(options, 0, false, logVersion);
  return args.slice(4);
}
