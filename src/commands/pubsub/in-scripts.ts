// The handlers of `PUBSUB` in a script. They read the census of the log entry.

import type { ChannelSpace } from '../../protocol/redis/channel-space.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { ConnectionCommand } from '../core/command.ts';
import type { PublisherContext } from '../core/context.ts';
import type { Census } from '../ports/census.ts';
import type { SubscriptionKind } from '../ports/subscriptions.ts';
import { wrongSubcommandCall } from '../syntax/errors.ts';
import { MAX_PATTERN_BYTES, matchesGlobExactly } from '../syntax/glob.ts';

const NOT_ALLOWED = 'ERR This Redis command is not allowed from script';
const TOO_MANY =
  'ERR the cluster has too many channels for a script to see them all: use NUMSUB, and pass the channel as a key or an argument';

type InScripts = Pick<ConnectionCommand, 'logVersion' | 'formerly' | 'runOnReplica'>;

function inScripts(run: (context: PublisherContext, census: Census) => void): InScripts {
  return {
    logVersion: SINCE.subscriberCounts,
    formerly: { isLocal: true },
    runOnReplica(context) {
      const census = context.channels.census();
      if (census === undefined) context.reply.error(NOT_ALLOWED);
      else run(context, census);
    },
  };
}

/** A truncated name is still too long to have subscribers, or to match anything. */
function nameOf(argument: Buffer): string {
  return argument.toString('latin1', 0, MAX_PATTERN_BYTES + 1);
}

/** @throws CommandError */
function allNames(census: Census, kind: SubscriptionKind): string[] {
  if (!census.isComplete) throw new CommandError(TOO_MANY);
  return [...census.names(kind)];
}

export const channelsInScripts = (space: ChannelSpace): InScripts =>
  inScripts(({ args, reply }, census) => {
    if (args.length > 3) return reply.errorBytes(wrongSubcommandCall(args));
    const pattern = args[2] && nameOf(args[2]);
    const names = allNames(census, space).filter(name => pattern === undefined || matchesGlobExactly(name, pattern));
    reply.array(names.length);
    for (const name of names) reply.bulk(Buffer.from(name, 'latin1'));
  });

export const countsInScripts = (space: ChannelSpace): InScripts =>
  inScripts(({ args, reply }, census) => {
    const counts = args.slice(2).map(channel => census.subscriberCount(space, nameOf(channel)));
    if (counts.includes(undefined)) return reply.error(TOO_MANY);
    reply.array(2 * counts.length);
    for (const [i, count] of counts.entries()) {
      reply.bulk(args[2 + i]!);
      reply.integer(count!);
    }
  });

export const PATTERNS_IN_SCRIPTS = inScripts(({ reply }, census) => reply.integer(allNames(census, 'pattern').length));
