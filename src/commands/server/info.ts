import { SINCE } from '../../protocol/redis/log-version.ts';
import { redisVersionIn } from '../../protocol/redis/redis-version.ts';
import type { Command } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { isKeyword, keywordIn } from '../syntax/arguments.ts';
import { INFO_SECTIONS } from './info-sections.ts';

/** The fields that are the same on all replicas. Changing one requires a new log version. */
const scriptSections = (logVersion: number): readonly (readonly [name: string, text: string])[] => [
  ['server', `# Server\r\nredis_version:${redisVersionIn(logVersion)}\r\nredis_mode:standalone\r\n`],
  ['persistence', '# Persistence\r\nloading:0\r\n'],
  ['replication', '# Replication\r\nrole:master\r\n'],
];

const ALL_SECTIONS = ['default', 'all', 'everything'];

/** `INFO [section …]`. Sections are returned in a fixed order, not in the requested one, as in Redis. */
export const INFO: Command = {
  name: 'info',
  scope: 'connection',
  usage: '[section...]',
  flags: ['loading', 'stale'],
  categories: ['dangerous'],
  summary: "Report this node's state and counters, in sections",
  group: 'server',
  logVersion: SINCE.serverCommands,
  formerly: { isLocal: true },
  runOnReplica: replyScriptInfo,
  run({ args, connection, reply, server }) {
    const requested = args.slice(1);
    const isRequested = (name: string) => requested.some(argument => isKeyword(argument, name));
    const wantsAll = isRequested('all') || isRequested('everything');
    const wantsDefault = requested.length === 0 || isRequested('default');
    const sections = INFO_SECTIONS.filter(
      ({ title, isOptional }) => wantsAll || (wantsDefault && !isOptional) || isRequested(title.toLowerCase()),
    );
    const texts = sections.map(({ title, fields }) => {
      const lines = Object.entries(fields(server, connection)).flatMap(([field, values]) =>
        [values].flat().map(value => `${field}:${value}\r\n`),
      );
      return `# ${title}\r\n${lines.join('')}`;
    });
    // Error codes may contain arbitrary bytes.
    reply.verbatim('txt', Buffer.from(texts.join('\r\n'), 'latin1'));
  },
};

/** `INFO` in a script, which typically checks the version or the role. */
function replyScriptInfo({ args, keys, reply }: DatasetContext): void {
  const sections = scriptSections(keys.logVersion);
  const names = [...sections.map(([name]) => name), ...ALL_SECTIONS];
  const requested = args.slice(1).map(argument => keywordIn(argument, names));
  if (requested.includes(undefined))
    return reply.error('ERR INFO in a script has only the sections server, persistence and replication');
  const wantsAll = requested.length === 0 || ALL_SECTIONS.some(name => requested.includes(name));
  const texts = sections.flatMap(([name, text]) => (wantsAll || requested.includes(name) ? text : []));
  reply.verbatim('txt', texts.join('\r\n'));
}
