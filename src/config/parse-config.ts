import type { z } from 'zod';
import { noteOnInvisible } from '../lib/invisible-characters.ts';
import { type Config, ConfigError, type Machine } from './config.ts';
import { type ConfigFile, readConfigFile } from './config-file.ts';
import { deriveConfig } from './derive.ts';
import { bareName, environmentName, readEnvironment } from './environment.ts';
import { keyspaceSchema } from './keyspace.ts';
import { nearest } from './nearest.ts';
import type { NodeSettings } from './program-settings.ts';
import { configSchema, SETTINGS } from './schema.ts';

/**
 * The sources of settings, in order of precedence: flags, environment variables, the file, defaults. An application
 * that embeds a node supplies `program` instead.
 */
export interface ConfigSources {
  /** The text of each flag, without dashes: `{ 'bus-port': '17001' }`. */
  readonly flags: Readonly<Record<string, string>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The file's text, and its name for messages. */
  readonly file?: { readonly name: string; readonly text: string } | undefined;
  /** Has the lowest precedence. */
  readonly program?: NodeSettings;
  /** Translated directives of Redis. They have the highest precedence. */
  readonly directives?: ReadonlyMap<string, Sourced>;
  readonly machine: Machine;
}

/** A setting's value with its origin, for error messages. `path` may point to a part of the value. */
export interface Sourced {
  readonly value: unknown;
  origin(path: readonly PropertyKey[]): string;
}

/** Settings by name. */
type Sources = ReadonlyMap<string, Sourced>;

/** The defaults that `preset: redis` replaces, written as in the file. Every other source overrides them. */
const REDIS_PRESET = {
  keyspaces: [{ db: '0-15', name: 'redis', policy: 'strong' }],
  'cluster-enabled': 'no',
  // A strong command waits five times as long for a leader, which outlasts an election on a busy machine.
  'request-timeout': '2s',
  // Without it, Celery and Sidekiq lose a job that is in flight when their node crashes.
  'redelivery-window': '2s',
} as const;

/** Builds a node's configuration from its sources. A pure function. */
export function parseConfig(sources: ConfigSources): Config | ConfigError {
  const problems: string[] = [];
  const merged = merge(sources, problems);
  if (problems.length > 0) return new ConfigError(problems);
  applyPreset(merged);

  const input = Object.fromEntries([...merged].map(([name, { value }]) => [name, value]));
  const parsed = configSchema.safeParse(input);
  if (!parsed.success) {
    return new ConfigError(parsed.error.issues.flatMap(issue => describeIssue(issue, input, merged)));
  }
  const config = deriveConfig(parsed.data, sources.machine, (path, sentence) => {
    problems.push(`${originOf(path, merged)}: ${sentence}`);
  });
  return problems.length > 0 ? new ConfigError(problems) : config;
}

/** The values that the sources give, by name, without defaults and not validated. */
export function givenSettings(sources: ConfigSources): ReadonlyMap<string, unknown> {
  return new Map(Array.from(merge(sources, []), ([name, { value }]) => [name, value]));
}

function merge(sources: ConfigSources, problems: string[]): Map<string, Sourced> {
  return new Map([
    ...readProgram(sources.program ?? {}),
    ...readFile(sources, problems),
    ...readVariables(sources.env, problems),
    ...readFlags(sources.flags),
    ...(sources.directives ?? []),
  ]);
}

/** Fills in the preset's values for the settings that no source has set. */
function applyPreset(merged: Map<string, Sourced>): void {
  if (configSchema.shape.preset.safeParse(merged.get('preset')?.value).data !== 'redis') return;
  for (const [name, value] of Object.entries(REDIS_PRESET)) {
    if (name === 'cluster-enabled' && merged.get('cluster-view')?.value === 'redis') continue;
    if (!merged.has(name)) merged.set(name, { value, origin: path => `preset redis: ${formatPath(path)}` });
  }
}

function readProgram(settings: NodeSettings): Sources {
  const set = Object.entries(settings).filter(([, value]) => value !== undefined);
  return new Map(set.map(([name, value]) => [name, { value, origin: formatPath }]));
}

function readFile({ file }: ConfigSources, problems: string[]): Sources {
  if (file === undefined) return new Map();
  const read = readConfigFile(file.text);
  if ('reason' in read) {
    problems.push(`${file.name}:${read.line}: ${read.reason}`);
    return new Map();
  }
  const sourced = ([name, value]: [string, unknown]): [string, Sourced] => [name, fromFile(file.name, read, value)];
  return new Map([...read.values].map(sourced));
}

function fromFile(fileName: string, file: ConfigFile, value: unknown): Sourced {
  return { value, origin: path => `${fileName}:${file.lineOf(path)}: ${formatPath(path)}` };
}

/** Node.js substitutes this character for invalid UTF-8, so the value would differ from what the user set. */
const NOT_UTF8 = '\uFFFD';

function readVariables(env: ConfigSources['env'], problems: string[]): Sources {
  const names = new Map(Object.keys(configSchema.shape).map(name => [environmentName(name), name]));
  const found = new Map<string, Sourced>();
  for (const [variable, value] of readEnvironment(env)) {
    const name = names.get(variable);
    if (name === undefined) {
      problems.push(`${variable}: no such setting${suggestion(bareName(variable), names.values(), environmentName)}`);
    } else if (name === 'keyspaces') {
      problems.push(`${variable}: a variable cannot define keyspaces; expected them in a file`);
    } else if (value.includes(NOT_UTF8)) {
      problems.push(`${variable}: the value is not UTF-8; save the file or script that sets it as UTF-8`);
    } else {
      found.set(name, { value, origin: () => variable });
    }
  }
  return found;
}

function readFlags(flags: ConfigSources['flags']): Sources {
  return new Map(Object.entries(flags).map(([name, value]) => [name, { value, origin: () => `--${name}` }]));
}

function originOf(path: readonly PropertyKey[], sources: Sources): string {
  return sources.get(String(path[0]))?.origin(path) ?? formatPath(path);
}

/** Formats a path as `keyspaces[1].read`. */
function formatPath(path: readonly PropertyKey[]): string {
  return path
    .map((step, index) => (typeof step === 'number' ? `[${step}]` : index === 0 ? String(step) : `.${String(step)}`))
    .join('');
}

type Issue = z.core.$ZodIssue;

function describeIssue(issue: Issue, input: unknown, sources: Sources): string[] {
  if (issue.code === 'unrecognized_keys') {
    const known = Object.keys(issue.path.length === 0 ? configSchema.shape : keyspaceSchema.shape);
    return issue.keys.map(key => {
      // If a colon or a space is missing, the value has become part of the key.
      const origin = originOf([...issue.path, key], sources);
      const shown = /^[\w-]+$/.test(key) ? origin : origin.slice(0, -key.length).replace(/(: |\.)$/, '');
      return `${shown}${noteOnInvisible(key)}: no such setting${suggestion(key, known)}`;
    });
  }
  const origin = originOf(issue.path, sources);
  const value = valueAt(input, issue.path);
  if (value === undefined) return [`${origin}: is missing; expected ${allowedBy(issue)}`];
  const shown = isSecret(issue.path) || mayContainSecret(value) ? 'this value (not shown)' : show(value);
  return [
    `${origin}: ${shown}${typeof value === 'string' ? noteOnInvisible(value) : ''} is not allowed; expected ${allowedBy(issue)}`,
  ];
}

function allowedBy(issue: Issue): string {
  switch (issue.code) {
    case 'invalid_type':
      return issue.expected === 'array' ? 'a list' : `the keys ${Object.keys(keyspaceSchema.shape).join(', ')}`;
    case 'too_small':
      return `at least ${issue.minimum} entry`;
    case 'too_big':
      return `at most ${issue.maximum} entries`;
    default:
      return issue.message;
  }
}

function isSecret(path: readonly PropertyKey[]): boolean {
  return SETTINGS.get(String(path[0]))?.secret === true;
}

/** Where two lines have been joined, a value may continue with the name and the value of a secret. */
function mayContainSecret(value: unknown): boolean {
  return typeof value === 'string' && /pass|secret|auth|\buser\b/i.test(value);
}

function valueAt(input: unknown, path: readonly PropertyKey[]): unknown {
  let value = input;
  for (const step of path) {
    if (typeof value !== 'object' || value === null || !Object.hasOwn(value, step)) return undefined;
    value = (value as Record<PropertyKey, unknown>)[step];
  }
  return value;
}

const MAX_SHOWN = 60;

/** A value as short text on one line. */
function show(value: unknown): string {
  if (value === null) return 'an empty value';
  if (Array.isArray(value)) return 'a list';
  if (typeof value === 'object') return 'a map';
  const text = typeof value === 'string' ? JSON.stringify(value) : String(value);
  return text.length > MAX_SHOWN ? `${text.slice(0, MAX_SHOWN)}…` : text;
}

function suggestion(word: string, known: Iterable<string>, spell = (name: string) => name): string {
  const meant = nearest(word, known);
  return meant === undefined ? '; --help lists all settings' : `; did you mean ${spell(meant)}?`;
}
