import { NEWEST_VERSION, SINCE } from '../../protocol/redis/log-version.ts';
import { JSON_TYPE_NAME } from '../../types/json/document.ts';
import { Arguments } from '../arguments.ts';
import { fail } from '../errors.ts';
import { type Expression, parseExpression } from '../expression/parse-expression.ts';
import { INDEX_FILTER, LEGACY_INDEX_FILTER } from '../expression/semantics.ts';
import { parseLanguage } from '../text/stems.ts';
import { lowerCase } from '../text/unicode.ts';
import { STOP_WORDS } from '../text/words.ts';
import { type Field, type Location, locationOf, parseField } from './field.ts';

const MAX_FIELDS = 1_024;
const FLAGS = ['NOOFFSETS', 'NOHL', 'NOFIELDS', 'NOFREQS', 'MAXTEXTFIELDS'] as const;
/** Redis still accepts these from old clients. */
const IGNORED = ['ASYNC', 'NOSCOREIDX'];

/** The parsed arguments of `FT.CREATE`: which keys an index has, and which of their fields. */
export class Schema {
  /** Whether it selects documents as before `SINCE.indexFilters`. That of a live index never does. */
  readonly isLegacy: boolean;
  readonly isJson: boolean = false;
  readonly prefixes: readonly string[];
  readonly filter: Expression | undefined;
  readonly language: string = 'english';
  readonly score: number = 1;
  readonly stopWords: ReadonlySet<string> = STOP_WORDS;
  readonly flags = new Set<(typeof FLAGS)[number]>();
  readonly languageField: Location | undefined;
  readonly scoreField: Location | undefined;
  readonly payloadField: Location | undefined;
  readonly fields: Field[] = [];
  readonly #byName = new Map<string, Field>();
  readonly #logVersion: number;

  /** @param definition the arguments after the index's name. @throws CommandError */
  constructor(definition: readonly string[], logVersion: number = NEWEST_VERSION) {
    this.isLegacy = logVersion < SINCE.indexFilters;
    this.#logVersion = logVersion;
    const args = new Arguments(definition);
    const named = new Map<string, string>();
    let prefixes: readonly string[] = [];
    while (!args.accept('SCHEMA')) {
      const option = args.hasMore ? args.keyword() : fail('No schema found');
      const flag = FLAGS.find(each => each === option);
      if (flag !== undefined) this.flags.add(flag);
      else if (option === 'ON') this.isJson = args.oneOf('HASH', 'JSON') === 'JSON';
      else if (option === 'PREFIX') prefixes = args.list();
      else if (option === 'FILTER')
        this.filter = parseExpression(args.text(), this.isLegacy ? LEGACY_INDEX_FILTER : INDEX_FILTER);
      else if (option === 'LANGUAGE') this.language = parseLanguage(args.text());
      else if (option === 'SCORE') this.score = args.number(0, 1);
      else if (option === 'STOPWORDS') this.stopWords = new Set(args.list().map(lowerCase));
      else if (/^(LANGUAGE|SCORE|PAYLOAD)_FIELD$/.test(option)) named.set(option, args.text());
      else if (IGNORED.includes(option) && logVersion >= SINCE.ignoredIndexOptions) continue;
      // The content of an index depends only on its definition and the keys, never on time.
      else args.rejectKeyword('TEMPORARY', 'SKIPINITIALSCAN', 'INDEXALL');
    }
    const locate = (option: string): Location | undefined =>
      named.has(option) ? locationOf(named.get(option)!, this.isJson, logVersion) : undefined;
    if (this.flags.has('NOOFFSETS')) this.flags.add('NOHL');
    this.prefixes = prefixes.length > 0 ? prefixes : [''];
    this.languageField = locate('LANGUAGE_FIELD');
    this.scoreField = locate('SCORE_FIELD');
    this.payloadField = locate('PAYLOAD_FIELD');
    if (!args.hasMore) fail('Fields arguments are missing');
    while (args.hasMore) this.#add(parseField(args, this.fields.length, this.isJson, logVersion));
  }

  #add(field: Field): void {
    if (this.#byName.has(field.name)) fail(`Duplicate field in schema - ${field.name}`);
    if (this.fields.length === MAX_FIELDS) fail(`Schema is limited to ${MAX_FIELDS} fields`);
    this.#byName.set(field.name, field);
    this.fields.push(field);
  }

  get keyType(): 'hash' | typeof JSON_TYPE_NAME {
    return this.isJson ? JSON_TYPE_NAME : 'hash';
  }

  hasPrefixOf(key: string): boolean {
    return this.prefixes.some(prefix => key.startsWith(prefix));
  }

  /** Whether results leave out this hash field, unless they ask for it. */
  isMetadata(name: string): boolean {
    return [this.languageField, this.scoreField, this.payloadField].some(location => location?.identifier === name);
  }

  field(name: string): Field | undefined {
    return this.#byName.get(name);
  }

  /** Resolves a name in `RETURN`, `LOAD` or `FILTER`: that of a field, or else any hash field or JSONPath. */
  locate(name: string): Location | undefined {
    return (
      this.field(name) ??
      (this.isJson && !name.startsWith('$') ? undefined : locationOf(name, this.isJson, this.#logVersion))
    );
  }
}
