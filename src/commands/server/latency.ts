import { type Histogram, upperMicrosOf } from '../../lib/histogram.ts';
import { milliseconds } from '../../lib/milliseconds.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { ADMIN_DEFAULTS, type Command, type ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { LatencyEvent, LatencySpikes, SpikeHistory } from '../ports/latency-spikes.ts';
import type { StatsPort } from '../ports/stats.ts';
import { parseName } from '../syntax/arguments.ts';
import { quote } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';

const LATEST: ConnectionCommand<StatsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'latest',
  summary: 'List the latest and the highest latency spike of each event',
  run({ reply, server: { spikes } }) {
    reply.array(spikes.byEvent.size);
    for (const [event, history] of spikes.byEvent) {
      const { second, ms } = history.spikes.at(-1)!;
      writeData(reply, [event, second, ms, history.maxMs]);
    }
  },
};

const HISTORY: ConnectionCommand<StatsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'history',
  usage: 'event',
  summary: 'List the latency spikes of an event as Unix time and milliseconds',
  run({ args, reply, server }) {
    const spikes = server.spikes.byEvent.get(parseName(args[2]!))?.spikes ?? [];
    reply.array(spikes.length);
    for (const { second, ms } of spikes) writeData(reply, [second, ms]);
  },
};

const RESET: ConnectionCommand<StatsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'reset',
  usage: '[event...]',
  summary: 'Clear the latency spikes of the given events, or of all',
  run({ args, reply, server: { spikes } }) {
    const events = args.length === 2 ? [...spikes.byEvent.keys()] : args.slice(2).map(parseName);
    reply.integer(events.filter(event => spikes.byEvent.delete(event)).length);
  },
};

const GRAPH: ConnectionCommand<StatsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'graph',
  usage: 'event',
  summary: 'Plot the latency spikes of an event: command, fast-command or event-loop',
  run({ args, reply, server }) {
    const event = parseName(args[2]!);
    const history = server.spikes.byEvent.get(event);
    if (history === undefined) reply.errorBytes(`ERR No samples available for event '${quote(args[2]!)}'`);
    else reply.verbatim('txt', graphOf(event, history, server.wallMs()));
  },
};

const BAR_LENGTH = 60;

/** One bar per spike, oldest first. */
function graphOf(event: string, history: SpikeHistory, wallMs: number): string {
  const highMs = Math.max(...history.spikes.map(({ ms }) => ms));
  const bars = history.spikes.map(({ second, ms }) => {
    const age = `${Math.floor(wallMs / 1000) - second} s ago`;
    return `${age.padStart(12)} ${'#'.repeat(Math.ceil((BAR_LENGTH * ms) / highMs))} ${milliseconds(ms)}\n`;
  });
  return `${summaryOf(event, history)}\n${bars.join('')}`;
}

function summaryOf(event: string, { spikes, maxMs }: SpikeHistory): string {
  const all = spikes.map(({ ms }) => ms);
  return `${event} - high ${milliseconds(Math.max(...all))}, low ${milliseconds(Math.min(...all))} (all time high ${milliseconds(maxMs)})`;
}

const DOCTOR: ConnectionCommand<StatsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'doctor',
  summary: "Report this node's latency spikes and their likely causes",
  run: ({ reply, server }) => reply.verbatim('txt', `${reportOn(server.spikes)}\n`),
};

const ADVICE: Readonly<Record<LatencyEvent, string>> = {
  command: 'SLOWLOG GET lists the commands. Their time includes the wait for other nodes and the disk.',
  'fast-command':
    'These commands are cheap, so they were waiting: for other nodes, the disk, or an earlier slow command.',
  'event-loop': 'The event loop was blocked. Look for very slow commands, and for a shortage of CPU or memory.',
};

function reportOn({ thresholdMs, byEvent }: LatencySpikes): string {
  if (byEvent.size > 0)
    return Array.from(
      byEvent,
      ([event, history]) => `${summaryOf(event, history)}\n${ADVICE[event as LatencyEvent]}`,
    ).join('\n\n');
  return thresholdMs === 0
    ? 'Latency monitoring is disabled. CONFIG SET latency-monitor-threshold <milliseconds> enables it.'
    : `Nothing has taken ${milliseconds(thresholdMs)} or more on this node.`;
}

const HISTOGRAM: ConnectionCommand<StatsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'histogram',
  usage: '[command...]',
  summary: 'Return cumulative latency histograms of the given commands, or of all',
  run({ args, reply, server }) {
    const requested = new Set(args.slice(2).map(name => parseName(name).toLowerCase()));
    const isRequested = (name: string): boolean =>
      requested.size === 0 || requested.has(name) || requested.has(name.split('|')[0]!);
    const shown = [...server.latencyByCommand()].filter(([name]) => isRequested(name));
    reply.map(shown.length);
    for (const [name, histogram] of shown) {
      reply.bulkString(name);
      writeHistogram(reply, histogram);
    }
  },
};

/** For each non-empty bucket: its upper bound and the cumulative count. */
function writeHistogram(reply: ReplyWriter, { counts, count }: Histogram): void {
  reply.map(2);
  reply.bulkString('calls');
  reply.integer(count);
  reply.bulkString('histogram_usec');
  reply.map(counts.filter(calls => calls > 0).length);
  let sum = 0;
  for (const [bucket, calls] of counts.entries()) {
    if (calls === 0) continue;
    sum += calls;
    reply.integer(Math.min(upperMicrosOf(bucket), Number.MAX_SAFE_INTEGER));
    reply.integer(sum);
  }
}

export const LATENCY: Command = container(
  { name: 'latency', summary: "Inspect this node's latency", group: 'server' },
  [LATEST, HISTORY, RESET, GRAPH, DOCTOR, HISTOGRAM],
);
