import { CommandError, replyingErrors } from '../../protocol/resp/command-error.ts';
import type { Command, ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import { replyOutcome, writeLatin1, writeTexts } from '../core/replies.ts';
import type { ClientsPort, Tracking } from '../ports/clients.ts';
import type { ClusterPort } from '../ports/cluster.ts';
import type { TrackingOptions, TrackingState } from '../ports/connection.ts';
import { integerOf, isKeyword, keywordIn } from '../syntax/arguments.ts';
import { notBootstrapped, SYNTAX_ERROR } from '../syntax/errors.ts';
import { MAX_PATTERN_BYTES } from '../syntax/glob.ts';
import { CLIENT_DEFAULTS } from './client-command.ts';

const MAX_PREFIXES = 1_000;

const TRACKING: ConnectionCommand<ClusterPort & ClientsPort> = {
  ...CLIENT_DEFAULTS,
  name: 'tracking',
  usage: '(ON|OFF) [REDIRECT client-id] [PREFIX prefix]... [BCAST] [OPTIN] [OPTOUT] [NOLOOP]',
  isBarrier: true,
  summary: 'Receive invalidations when keys that this connection has read change on any node',
  run: context => replyingErrors(context.reply, () => track(context)),
};

const FLAGS = ['bcast', 'optin', 'optout', 'noloop'] as const;

interface RequestedOptions {
  readonly flags: Set<(typeof FLAGS)[number]>;
  readonly prefixes: string[];
  redirect: number;
}

function track({ args, connection, reply, server }: CommandContext<ClusterPort & ClientsPort>): void {
  const requested = parseOptions(args, server.tracking);
  if (isKeyword(args[2]!, 'off')) {
    server.tracking.end(connection);
    return reply.ok();
  }
  if (!isKeyword(args[2]!, 'on')) return reply.error(SYNTAX_ERROR);
  const options = optionsOf(requested, connection.tracking);
  const overlap = overlapIn(requested.prefixes, connection.tracking?.prefixes ?? []);
  if (overlap !== undefined) return reply.errorBytes(`ERR ${overlap}. Prefixes for a single client must not overlap.`);
  if (server.membership.cluster === undefined) return reply.error(notBootstrapped(server.membership));
  const fill = server.deferReply(connection);
  server.tracking.begin(connection, options, error => fill(later => replyOutcome(later, error)));
}

function parseOptions(args: readonly Buffer[], tracking: Tracking): RequestedOptions {
  const requested: RequestedOptions = { flags: new Set(), prefixes: [], redirect: 0 };
  for (let i = 3; i < args.length; i++) {
    const flag = keywordIn(args[i]!, FLAGS);
    if (flag !== undefined) requested.flags.add(flag);
    else if (i + 1 === args.length) throw new CommandError(SYNTAX_ERROR);
    else if (isKeyword(args[i]!, 'prefix'))
      requested.prefixes.push(args[++i]!.toString('latin1', 0, MAX_PATTERN_BYTES + 1));
    else if (!isKeyword(args[i]!, 'redirect')) throw new CommandError(SYNTAX_ERROR);
    else {
      if (requested.redirect !== 0) throw new CommandError('ERR A client can only redirect to a single other client');
      requested.redirect = integerOf(args[++i]!);
      if (!tracking.hasClient(requested.redirect))
        throw new CommandError('ERR The client ID you want redirect to does not exist');
    }
  }
  return requested;
}

function optionsOf(
  { flags, prefixes, redirect }: RequestedOptions,
  before: TrackingOptions | undefined,
): TrackingOptions {
  const refuse = (error: string): never => {
    throw new CommandError(error);
  };
  const refuseSwitch = (modes: string): never =>
    refuse(
      `ERR You can't switch ${modes} before disabling tracking for this client, and then re-enabling it with a different mode.`,
    );
  const isBroadcast = flags.has('bcast');
  const [opt, otherOpt] = (['optin', 'optout'] as const).filter(flag => flags.has(flag));
  if (!isBroadcast && prefixes.length > 0) refuse('ERR PREFIX option requires BCAST mode to be enabled');
  if (before !== undefined && (before.mode === 'bcast') !== isBroadcast) refuseSwitch('BCAST mode on/off');
  if (isBroadcast && opt !== undefined) refuse('ERR OPTIN and OPTOUT are not compatible with BCAST');
  if (otherOpt !== undefined) refuse("ERR You can't specify both OPTIN mode and OPTOUT mode");
  if (opt !== undefined && before?.mode.startsWith('opt') && before.mode !== opt) refuseSwitch('OPTIN/OPTOUT mode');
  const count = prefixes.length + (before?.prefixes.length ?? 0);
  if (count > MAX_PREFIXES || prefixes.some(({ length }) => length > MAX_PATTERN_BYTES))
    refuse(`ERR a client has at most ${MAX_PREFIXES} prefixes of ${MAX_PATTERN_BYTES} bytes`);
  return {
    mode: isBroadcast ? 'bcast' : (opt ?? 'reads'),
    prefixes: isBroadcast && prefixes.length === 0 ? [''] : prefixes,
    redirect,
    isNoLoop: flags.has('noloop'),
  };
}

function overlapIn(added: readonly string[], existing: readonly string[]): string | undefined {
  for (const [i, prefix] of added.entries()) {
    const overlaps = (other: string): boolean => other.startsWith(prefix) || prefix.startsWith(other);
    const [old, later] = [existing.find(overlaps), added.slice(i + 1).find(overlaps)];
    if (old !== undefined) return `Prefix '${prefix}' overlaps with an existing prefix '${old}'`;
    if (later !== undefined) return `Prefix '${prefix}' overlaps with another provided prefix '${later}'`;
  }
  return undefined;
}

const CACHING: ConnectionCommand = {
  ...CLIENT_DEFAULTS,
  name: 'caching',
  usage: '(YES|NO)',
  summary: 'Opt the next command in to tracking (OPTIN) or out of it (OPTOUT)',
  run({ args, connection: { tracking }, reply }) {
    const [answer, mode] = isKeyword(args[2]!, 'yes') ? ['YES', 'optin'] : ['NO', 'optout'];
    if (tracking === undefined) {
      reply.error(
        'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
      );
    } else if (!isKeyword(args[2]!, answer.toLowerCase())) reply.error(SYNTAX_ERROR);
    else if (tracking.mode !== mode)
      reply.error(`ERR CLIENT CACHING ${answer} is only valid when tracking is enabled in ${mode.toUpperCase()} mode.`);
    else {
      tracking.isNextOverridden = true;
      reply.ok();
    }
  },
};

const GETREDIR: ConnectionCommand = {
  ...CLIENT_DEFAULTS,
  name: 'getredir',
  summary: "Return the id of the client that receives this connection's invalidations",
  run: ({ connection, reply }) => reply.integer(connection.tracking?.redirect ?? -1),
};

const TRACKINGINFO: ConnectionCommand = {
  ...CLIENT_DEFAULTS,
  name: 'trackinginfo',
  summary: 'Show how this connection tracks keys',
  run({ connection: { tracking }, reply }) {
    const flags = tracking === undefined ? ['off'] : flagsOf(tracking);
    reply.map(3);
    reply.bulkString('flags');
    reply.set(flags.length);
    writeLatin1(reply, ...flags, 'redirect');
    reply.integer(tracking?.redirect ?? -1);
    reply.bulkString('prefixes');
    writeTexts(reply, tracking?.prefixes ?? []);
  },
};

function flagsOf({ mode, isNextOverridden, isNoLoop, isRedirectBroken }: TrackingState): readonly string[] {
  const caching = mode === 'optin' ? 'caching-yes' : 'caching-no';
  const flags = [
    'on',
    mode !== 'reads' && mode,
    isNextOverridden && caching,
    isNoLoop && 'noloop',
    isRedirectBroken && 'broken_redirect',
  ];
  return flags.filter(flag => flag !== false);
}

export const TRACKING_COMMANDS: readonly Command[] = [TRACKING, CACHING, GETREDIR, TRACKINGINFO];
