// Reads the directives about saving from the text that `CONFIG GET` shows, so that `CONFIG SET` takes effect at once.

import type { DumpKind, DumpNames } from '../../lib/ports/dump-files.ts';

type Settings = ReadonlyMap<string, string>;

/** A file is due once it is `seconds` old and lacks `changes` changes. */
export interface SaveRule {
  readonly seconds: number;
  readonly changes: number;
}

/** Redis's default rules. An append-only file must not become stale just because there are no snapshots. */
const APPEND_ONLY_RULES = parseRules('3600 1 300 100 60 10000');

function parseRules(text: string): SaveRule[] {
  return Array.from(text.matchAll(/(\d+) +(\d+)/g), match => ({
    seconds: Number(match[1]),
    changes: Number(match[2]),
  }));
}

/** Empty if the file is written only on request. */
export function rulesOf(settings: Settings, kind: DumpKind): readonly SaveRule[] {
  const rules = parseRules(settings.get('save') ?? '');
  if (kind === 'rdb') return rules;
  if (!isAppendOnly(settings)) return [];
  return rules.length > 0 ? rules : APPEND_ONLY_RULES;
}

export function isAppendOnly(settings: Settings): boolean {
  return settings.get('appendonly') === 'yes';
}

export function namesOf(settings: Settings): DumpNames {
  const get = (name: keyof DumpNames): string => settings.get(name)!;
  return {
    dir: get('dir'),
    dbfilename: get('dbfilename'),
    appenddirname: get('appenddirname'),
    appendfilename: get('appendfilename'),
  };
}
