import { isKeyword } from '../core/arguments.ts';
import type { Command } from '../core/command.ts';
import { replyScriptInfo } from '../scripting/script-info.ts';
import { INFO_SECTIONS } from './info-sections.ts';

/** `INFO [section …]`. Sections are returned in a fixed order, not in the requested one, as in Redis. */
export const INFO: Command = {
  name: 'info',
  scope: 'connection',
  usage: '[section...]',
  arity: -1,
  flags: ['loading', 'stale'],
  categories: ['dangerous'],
  summary: "Report this node's state and counters, in sections",
  group: 'server',
  logVersion: 4,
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
      const lines = Object.entries(fields(server, connection)).map(([field, value]) => `${field}:${value}\r\n`);
      return `# ${title}\r\n${lines.join('')}`;
    });
    // Error codes may contain arbitrary bytes.
    reply.verbatim('txt', Buffer.from(texts.join('\r\n'), 'latin1'));
  },
};
