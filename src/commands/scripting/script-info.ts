import { isKeyword } from '../core/arguments.ts';
import type { AnyContext } from '../core/context.ts';
import { REDIS_VERSION } from '../core/redis-version.ts';

/** The fields that are the same on all replicas. Changing one requires a new log version. */
const SECTIONS: readonly (readonly [name: string, text: string])[] = [
  ['server', `# Server\r\nredis_version:${REDIS_VERSION}\r\nredis_mode:standalone\r\n`],
  ['persistence', '# Persistence\r\nloading:0\r\n'],
  ['replication', '# Replication\r\nrole:master\r\n'],
];

const ALL_SECTIONS = ['default', 'all', 'everything'];
const NAMES = [...SECTIONS.map(([name]) => name), ...ALL_SECTIONS];

/** `INFO` in a script, which typically checks the version or the role. */
export function replyScriptInfo({ args, reply }: AnyContext): void {
  const requested = args.slice(1).map(argument => NAMES.find(name => isKeyword(argument, name)));
  if (requested.includes(undefined))
    return reply.error('ERR INFO in a script has only the sections server, persistence and replication');
  const wantsAll = requested.length === 0 || ALL_SECTIONS.some(name => requested.includes(name));
  const texts = SECTIONS.flatMap(([name, text]) => (wantsAll || requested.includes(name) ? text : []));
  reply.verbatim('txt', texts.join('\r\n'));
}
