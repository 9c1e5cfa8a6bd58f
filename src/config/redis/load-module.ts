import type { Rule } from './directive-rules.ts';

/** The file names, without `lib` and `.so`, of the modules in the packages and images of Redis and Valkey. */
const BUILT_IN = ['rejson', 'redisbloom', 'redisearch', 'json', 'valkey_bloom', 'search'];
/** These are loaded by default, so a line for one does not show that it is used. With the consequence of its absence. */
const ABSENT = new Map([
  ['redistimeseries', 'time series are not supported, so TS.* commands fail'],
  ['valkey_ldap', 'LDAP is not supported, so users need passwords of their own'],
]);

/** `loadmodule path [argument...]`. No module is loaded. */
export const loadModule: Rule = ({ args: [path, ...options], origin }, { objections }) => {
  if (path === undefined) return 'a path';
  const name = path.replace(/^(.*\/)?(lib)?/, '').replace(/\.(so|dylib)$/, '');
  const object = (isFatal: boolean, text: string): void =>
    void objections.set(`loadmodule ${name}`, { isFatal, text: `${origin}: ${text}` });
  if (ABSENT.has(name)) object(false, ABSENT.get(name)!);
  else if (!BUILT_IN.includes(name))
    object(true, 'modules cannot be loaded; JSON, search and Bloom filters are built in');
  else if (options.length > 0) object(false, 'the module is built in, and its arguments are ignored');
  return undefined;
};
