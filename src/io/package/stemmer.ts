import { readFileSync } from 'node:fs';
import { createRequire, findPackageJSON } from 'node:module';
import { join } from 'node:path';

interface SnowballStemmer {
  stem(word: string): string;
}

/** The bindings of the package's WebAssembly module. */
interface Snowball {
  initSync(options: { readonly module: Uint8Array }): void;
  readonly Languages: Readonly<Record<string, number>>;
  readonly Stemmer: new (language: number) => SnowballStemmer;
}

const STEMMERS = new Map<string, { readonly stemmer: SnowballStemmer; readonly stems: Map<string, string> }>();

/** A few thousand words make up most of any text. */
const MAX_CACHED_STEMS = 8_192;

/** The package's entry point has a top-level `await`, so it could be loaded neither on demand nor by `require`. */
function loadStemmer(language: string): SnowballStemmer {
  const folder = join(findPackageJSON('multilingual-stemmer', import.meta.url)!, '../dist/browser');
  const snowball = createRequire(import.meta.url)(join(folder, 'index.js')) as Snowball;
  snowball.initSync({ module: readFileSync(join(folder, 'index_bg.wasm')) });
  return new snowball.Stemmer(snowball.Languages[language[0]!.toUpperCase() + language.slice(1)]!);
}

/** For `NodePorts.stemmer`. */
export function snowballStem(language: string, word: string): string {
  const { stemmer, stems } = STEMMERS.getOrInsertComputed(language, () => ({
    stemmer: loadStemmer(language),
    stems: new Map<string, string>(),
  }));
  const cached = stems.get(word);
  if (cached !== undefined) return cached;
  if (stems.size === MAX_CACHED_STEMS) stems.clear();
  const stem = stemmer.stem(word);
  // A substring would keep its whole document in memory.
  stems.set(Buffer.from(word).toString(), stem);
  return stem;
}
