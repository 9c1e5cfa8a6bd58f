import type { ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import { replyOutcome } from '../core/replies.ts';
import {
  joinKills,
  type KeyspacesPort,
  type KillTarget,
  type ScriptKind,
  type ScriptsPort,
} from '../ports/keyspaces.ts';

export type KillPorts = KeyspacesPort & ScriptsPort;

/** `SCRIPT KILL` or `FUNCTION KILL`. */
export function killCommand(kind: ScriptKind): ConnectionCommand<KillPorts> {
  return {
    name: 'kill',
    scope: 'connection',
    group: 'scripting',
    flags: ['noscript', 'allow_busy'],
    summary: `Stop a long ${kind} that has not written`,
    run: context => killScripts(context, kind),
  };
}

/** Addresses the selected keyspace if it is strong, and otherwise all strong ones that the user may select. */
export function killScripts({ connection, server }: CommandContext<KillPorts>, target: KillTarget): void {
  const { selectors } = connection.user.rules.permissions;
  const strong = server.keyspaces().filter(({ policy }) => policy === 'strong');
  const selected = strong.filter(({ db, lastDb }) => db <= connection.db && connection.db <= lastDb);
  const keyspaces =
    selected.length > 0 ? selected : strong.filter(({ db }) => selectors.some(each => each.hasDatabase(db)));
  const fill = server.deferReply(connection);
  const done = joinKills(keyspaces.length, error => fill(reply => replyOutcome(reply, error)));
  for (const { db } of keyspaces) server.killScripts(db, target, done);
}
