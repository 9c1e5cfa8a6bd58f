import type { ChannelSpace } from '../../protocol/redis/channel-space.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { queryNodes, replyWithTexts } from '../connection/cluster-wide-replies.ts';
import { type Command, EVERY_ARGUMENT, FIRST_ARGUMENT, type PublisherCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { CommandContext } from '../core/context.ts';
import type { ClientsPort } from '../ports/clients.ts';
import type { SubscriptionKind } from '../ports/subscriptions.ts';
import { CHANNEL_TOO_LONG, wrongSubcommandCall } from '../syntax/errors.ts';
import { MAX_PATTERN_BYTES } from '../syntax/glob.ts';
import { channelsInScripts, countsInScripts, PATTERNS_IN_SCRIPTS } from './in-scripts.ts';

/** Shared by the subscribe and unsubscribe commands. */
const SUBSCRIBER_DEFAULTS = {
  scope: 'connection',
  flags: ['pubsub', 'noscript', 'loading', 'stale'],
  group: 'pubsub',
} as const;

/** Cluster clients route a shard channel by its slot, like a key. Here any node accepts it. */
const SHARD_CHANNELS = { keys: EVERY_ARGUMENT, keyFlags: ['not_key'] } as const;

/** The name of the arguments in a command's usage. */
const ARGUMENT_NAMES = { channel: 'channel', pattern: 'pattern', shard: 'shardchannel' } as const;

function subscribeCommand(name: string, kind: SubscriptionKind, summary: string): Command {
  return {
    ...SUBSCRIBER_DEFAULTS,
    ...(kind === 'shard' && SHARD_CHANNELS),
    name,
    channels: kind === 'pattern' ? { ...EVERY_ARGUMENT, arePatterns: true } : EVERY_ARGUMENT,
    usage: `${ARGUMENT_NAMES[kind]}...`,
    summary,
    run: ({ args, subscriptions }: CommandContext) => subscriptions.subscribe(kind, args.slice(1)),
  };
}

function unsubscribeCommand(name: string, kind: SubscriptionKind, summary: string): Command {
  return {
    ...SUBSCRIBER_DEFAULTS,
    ...(kind === 'shard' && SHARD_CHANNELS),
    name,
    usage: `[${ARGUMENT_NAMES[kind]}...]`,
    summary,
    run: ({ args, subscriptions }: CommandContext) => subscriptions.unsubscribe(kind, args.slice(1)),
  };
}

const SUBSCRIBER_COMMANDS: readonly Command[] = [
  subscribeCommand('subscribe', 'channel', 'Subscribe to channels, and receive their messages from all nodes'),
  unsubscribeCommand('unsubscribe', 'channel', 'Unsubscribe from the given channels, or from all'),
  subscribeCommand('psubscribe', 'pattern', 'Subscribe to all channels that match the given patterns'),
  unsubscribeCommand('punsubscribe', 'pattern', 'Unsubscribe from the given patterns, or from all'),
  subscribeCommand('ssubscribe', 'shard', 'Like SUBSCRIBE, for shard channels'),
  unsubscribeCommand('sunsubscribe', 'shard', 'Like UNSUBSCRIBE, for shard channels'),
];

const PUBLISHER_DEFAULTS = {
  scope: 'channels',
  channels: FIRST_ARGUMENT,
  flags: ['pubsub', 'loading', 'stale', 'fast'],
  group: 'pubsub',
} as const;

const publisherOf = (space: ChannelSpace): Pick<PublisherCommand, 'run' | 'runOnReplica'> => ({
  run({ args, connection, reply, server }) {
    const [, channel, payload] = args as [Buffer, Buffer, Buffer];
    if (channel.length > MAX_PATTERN_BYTES) return reply.error(CHANNEL_TOO_LONG);
    const fill = server.deferReply(connection);
    const done = (receivers: number): void => fill(later => later.integer(receivers));
    server.channels.publishAndCount(space, channel, payload, done, connection.selected.origin);
  },
  runOnReplica({ args, reply, channels }) {
    const [, channel, payload] = args as [Buffer, Buffer, Buffer];
    if (channel.length > MAX_PATTERN_BYTES) return reply.error(CHANNEL_TOO_LONG);
    reply.integer(channels.publish(space, channel, payload));
  },
});

const PUBLISH: PublisherCommand = {
  ...PUBLISHER_DEFAULTS,
  name: 'publish',
  usage: 'channel message',
  summary: "Send a message to a channel's subscribers on all nodes",
  ...publisherOf('channel'),
};

const SPUBLISH: PublisherCommand = {
  ...PUBLISHER_DEFAULTS,
  ...SHARD_CHANNELS,
  name: 'spublish',
  usage: 'shardchannel message',
  keys: FIRST_ARGUMENT,
  summary: 'Like PUBLISH, for a shard channel',
  ...publisherOf('shard'),
};

/** Shared by the PUBSUB subcommands, which report on the clients of all nodes. */
const PUBSUB_DEFAULTS = { scope: 'connection', flags: ['pubsub', 'loading', 'stale'], group: 'pubsub' } as const;

const activeChannels =
  (space: ChannelSpace) =>
  (context: CommandContext<ClientsPort>): void => {
    const { args, reply } = context;
    if (args.length > 3) return reply.errorBytes(wrongSubcommandCall(args));
    // A truncated pattern is still too long to match anything.
    const pattern = args[2]?.toString('latin1', 0, MAX_PATTERN_BYTES + 1);
    const query = { about: 'names', kind: space, ...(pattern !== undefined && { matching: pattern }) } as const;
    const found = new Set<string>();
    const encoded: Buffer[] = [];
    const take = (names: readonly string[]): void => {
      const added = names.filter(name => !found.has(name));
      for (const name of added) found.add(name);
      encoded.push(Buffer.from(added.map(name => `$${name.length}\r\n${name}\r\n`).join(''), 'latin1'));
    };
    replyWithTexts(context, query, take, later => {
      later.array(found.size);
      for (const bytes of encoded) later.raw(bytes);
    });
  };

const CHANNELS_PER_QUERY = 1000;

const subscriberCounts =
  (space: ChannelSpace) =>
  ({ args, connection, reply, server }: CommandContext<ClientsPort>): void => {
    if (args.length === 2) return reply.array(0);
    const channels = args.slice(2).map(channel => Buffer.from(channel));
    const counts = new Array<number>(channels.length).fill(0);
    const fill = server.deferReply(connection);
    const countFrom = (first: number): void => {
      const next = first + CHANNELS_PER_QUERY;
      // A truncated name is still too long to have subscribers.
      const names = channels.slice(first, next).map(channel => channel.toString('latin1', 0, MAX_PATTERN_BYTES + 1));
      queryNodes(
        { connection, server },
        { about: 'subscribers', space, channels: names },
        response => {
          for (const i of names.keys()) counts[first + i]! += response.counts[i] ?? 0;
        },
        error => {
          if (error !== undefined) fill(later => later.error(error));
          else if (next < channels.length) server.runLater(connection, () => countFrom(next));
          else fill(later => replyCounts(later, channels, counts));
        },
      );
    };
    countFrom(0);
  };

function replyCounts(reply: ReplyWriter, channels: readonly Buffer[], counts: readonly number[]): void {
  reply.array(channels.length * 2);
  for (const [i, channel] of channels.entries()) {
    reply.bulk(channel);
    reply.integer(counts[i]!);
  }
}

const SUBCOMMANDS: readonly Command[] = [
  {
    ...PUBSUB_DEFAULTS,
    ...channelsInScripts('channel'),
    name: 'channels',
    usage: '[pattern]',
    summary: 'List the channels that have subscribers on any node',
    run: activeChannels('channel'),
  },
  {
    ...PUBSUB_DEFAULTS,
    ...countsInScripts('channel'),
    name: 'numsub',
    usage: '[channel...]',
    summary: 'Count the subscribers of each channel on all nodes, excluding patterns',
    run: subscriberCounts('channel'),
  },
  {
    ...PUBSUB_DEFAULTS,
    ...PATTERNS_IN_SCRIPTS,
    name: 'numpat',
    summary: 'Count the distinct patterns that have subscribers on any node',
    run(context: CommandContext<ClientsPort>) {
      const found = new Set<string>();
      const take = (patterns: readonly string[]): void => {
        for (const pattern of patterns) found.add(pattern);
      };
      replyWithTexts(context, { about: 'names', kind: 'pattern' }, take, reply => reply.integer(found.size));
    },
  },
  {
    ...PUBSUB_DEFAULTS,
    ...channelsInScripts('shard'),
    name: 'shardchannels',
    usage: '[pattern]',
    summary: 'Like CHANNELS, for shard channels',
    run: activeChannels('shard'),
  },
  {
    ...PUBSUB_DEFAULTS,
    ...countsInScripts('shard'),
    name: 'shardnumsub',
    usage: '[shardchannel...]',
    summary: 'Like NUMSUB, for shard channels',
    run: subscriberCounts('shard'),
  },
];

const PUBSUB: Command = container(
  { name: 'pubsub', summary: 'Show the subscriptions on all nodes', group: 'pubsub' },
  SUBCOMMANDS,
);

export const PUBSUB_COMMANDS: readonly Command[] = [...SUBSCRIBER_COMMANDS, PUBLISH, SPUBLISH, PUBSUB];
