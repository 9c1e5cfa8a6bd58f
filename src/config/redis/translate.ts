import { nearest } from '../nearest.ts';
import { configSchema } from '../schema.ts';
import { ignore, objectTo, type Rule, setting, single, yesOrNo } from './directive-rules.ts';
import type { ParsedLine } from './directive-syntax.ts';
import { TRANSLATED, UNSUPPORTED, WITHOUT_EFFECT } from './directives.ts';
import { Translation } from './translation.ts';

const REDIS_RULES: ReadonlyMap<string, Rule> = new Map([
  ...Object.entries(TRANSLATED),
  ...WITHOUT_EFFECT.map(name => [name, ignore] as const),
  ...UNSUPPORTED.flatMap(entry => entry.names.map(name => [name, objectTo(entry)] as const)),
]);

/** Where both have a name, it has Redis's meaning. */
const RULES: ReadonlyMap<string, Rule> = new Map([
  ...Object.keys(configSchema.shape).map(name => [name, setting()] as const),
  ['keyspaces', () => 'keyspaces in the YAML file that COTERIE_CONFIG names'],
  ['join', (directive, to) => void to.set('join', directive.args.join(), directive)],
  [
    'load-redis-files',
    yesOrNo((isOn, { files }) => {
      files['load-redis-files'] = isOn;
    }),
  ],
  [
    'restore',
    single((value, { files }) => {
      if (!/^([0-9a-f]{8}-[0-9a-f]{8})?$/.test(value))
        return 'the value that the server prints when it starts with the file in place, such as 5c0f12aa-9e3779b9';
      files.restore = value;
      return undefined;
    }),
  ],
  [
    'accept-nodes',
    yesOrNo((isOn, to) => {
      to.acceptsNodes = isOn;
    }),
  ],
  ...REDIS_RULES,
]);

/** Whether Redis or Valkey has a directive of this name. */
export function isOfRedis(name: string): boolean {
  return REDIS_RULES.has(name);
}

/** Whether Redis has a directive of this name, and Coterie no setting. */
export function isOnlyOfRedis(name: string): boolean {
  return REDIS_RULES.has(name.toLowerCase()) && !Object.hasOwn(configSchema.shape, name);
}

/** Applies the directives in order. @param problems receives a line for each one that prevents the start. */
export function translate(lines: readonly ParsedLine[], problems: string[]): Translation {
  const translation = new Translation();
  for (const line of lines) {
    if ('problem' in line) {
      problems.push(line.problem);
      continue;
    }
    const rule = RULES.get(line.name);
    const expected = rule?.(line, translation);
    if (expected !== undefined) problems.push(`${line.origin}: expected ${expected}`);
    if (rule !== undefined) continue;
    const meant = nearest(line.name, RULES.keys());
    problems.push(`${line.origin}: no such directive${meant === undefined ? '' : `; did you mean ${meant}?`}`);
  }
  for (const { isFatal, text } of translation.objections.values()) if (isFatal) problems.push(text);
  // Init scripts rely on this default of Redis.
  if (translation.process.daemonize) translation.process.pidfile ||= '/var/run/redis.pid';
  return translation;
}
