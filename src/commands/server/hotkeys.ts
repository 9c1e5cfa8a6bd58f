import { SINCE } from '../../protocol/redis/log-version.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { CommandError, replyingErrors } from '../../protocol/resp/command-error.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { Command, ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { CommandContext } from '../core/context.ts';
import type { ClientsPort } from '../ports/clients.ts';
import type { HotKeyMetric, HotKeyOptions, StatsPort } from '../ports/stats.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';

const DEFAULTS = {
  scope: 'connection',
  flags: ['admin', 'noscript'],
  group: 'server',
  since: '8.6.0',
  logVersion: SINCE.redis88,
  complexity: 'O(1)',
  tips: ['request_policy:special'],
} as const;

const METRICS: readonly HotKeyMetric[] = ['cpu', 'net'];

const START: ConnectionCommand<StatsPort> = {
  ...DEFAULTS,
  name: 'start',
  usage: 'METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio] [SLOTS count slot...]',
  arity: -2,
  summary: "Start to measure which keys take this node's time and traffic",
  run({ args, reply, server: { hotKeys } }) {
    if (hotKeys.isActive) return reply.error('ERR hotkey tracking session already in progress');
    const start = (): void => {
      hotKeys.start(parseOptions(args));
      reply.ok();
    };
    replyingErrors(reply, start);
  },
};

/** @throws CommandError */
function parseOptions(args: readonly Buffer[]): HotKeyOptions {
  if (args.length < 4 || !isKeyword(args[2]!, 'metrics')) fail('ERR METRICS parameter is required');
  let at = 3;
  const integer = (min: number, max: number, error: string): number => {
    const value = parseInteger(args[at++]!);
    return value !== undefined && value >= min && value <= max ? value : fail(error);
  };
  const metricCount = integer(1, METRICS.length, `ERR METRICS count must be > 0 and <= ${METRICS.length}`);
  if (at + metricCount > args.length) fail('ERR METRICS count does not match number of metric types provided');
  const metrics = args.slice(at, at + metricCount).flatMap(name => METRICS.filter(metric => isKeyword(name, metric)));
  if (metrics.length === 0) fail('ERR METRICS no valid metrics passed. Supported: CPU|NET');
  if (metrics[0] === metrics[1]) fail(`ERR METRICS ${metrics[0]!.toUpperCase()} defined more than once!`);

  const parseSlots = (): ReadonlySet<number> => {
    const length = integer(1, SLOT_COUNT, `ERR SLOTS count must be between 1 and ${SLOT_COUNT}`);
    if (at + length > args.length) fail('ERR not enough slot numbers provided');
    const slots = new Set(Array.from({ length }, () => integer(0, SLOT_COUNT - 1, 'ERR Invalid or out of range slot')));
    return slots.size === length ? slots : fail('ERR duplicate slot number');
  };
  let [count, seconds, sampleRatio] = [10, Number.POSITIVE_INFINITY, 1];
  let slots: ReadonlySet<number> | undefined;
  for (at += metricCount; at < args.length;) {
    const option = args[at++]!;
    const is = (name: string): boolean => at < args.length && isKeyword(option, name);
    if (is('count')) count = integer(1, 64, 'ERR COUNT must be between 1 and 64');
    else if (is('duration')) seconds = integer(1, 1_000_000, 'ERR DURATION must be between 1 and 1000000');
    else if (is('sample')) sampleRatio = integer(1, 2 ** 31 - 1, 'ERR SAMPLE ratio must be positive');
    else if (is('slots')) slots = slots === undefined ? parseSlots() : fail('ERR SLOTS parameter already specified');
    else fail(SYNTAX_ERROR);
  }
  return { metrics, count, durationMs: 1_000 * seconds, sampleRatio, slots };
}

function fail(text: string): never {
  throw new CommandError(text);
}

const STOP: ConnectionCommand<StatsPort> = {
  ...DEFAULTS,
  name: 'stop',
  summary: 'Stop measuring, and keep the results',
  run({ reply, server: { hotKeys } }) {
    if (!hotKeys.isActive) return reply.nullBulk();
    hotKeys.stop();
    reply.ok();
  },
};

const RESET: ConnectionCommand<StatsPort> = {
  ...DEFAULTS,
  name: 'reset',
  summary: 'Discard the results',
  run({ reply, server: { hotKeys } }) {
    if (hotKeys.isActive) return reply.error('ERR hotkey tracking session in progress, stop tracking first');
    hotKeys.reset();
    reply.ok();
  },
};

const GET: ConnectionCommand<ClientsPort & StatsPort> = {
  ...DEFAULTS,
  name: 'get',
  tips: ['nondeterministic_output', 'request_policy:special', 'response_policy:special'],
  summary: 'Show the hottest keys so far',
  run: get,
};

function get({ args, connection, reply, server }: CommandContext<ClientsPort & StatsPort>): void {
  const report = server.hotKeys.report();
  if (report === undefined) return reply.nullBulk();
  const { elapsed, usage } = report;
  const { metrics, count, sampleRatio, slots } = report.options;
  const command = server.users.table.lookupCall(args)!;
  const [hasCpu, hasNet, hasSlots] = [metrics.includes('cpu'), metrics.includes('net'), slots !== undefined];
  const shownIf = (isShown: boolean, amount: number): number | undefined => (isShown ? Math.floor(amount) : undefined);
  const hottest = (metric: HotKeyMetric): readonly (Buffer | number)[] =>
    report
      .keysBy(metric)
      .filter(({ db }) => connection.user.rules.permissions.mayObserve(db, command, args))
      .slice(0, count)
      .flatMap(({ key, amount }) => [key, Math.floor(amount)]);
  const fields = {
    'tracking-active': Number(server.hotKeys.isActive),
    'sample-ratio': sampleRatio,
    'selected-slots': slots === undefined ? [[0, SLOT_COUNT - 1]] : rangesOf(slots),
    'sampled-commands-selected-slots-us': shownIf(hasSlots && sampleRatio > 1, usage.sampled.cpu),
    'all-commands-selected-slots-us': shownIf(hasSlots, usage.selected.cpu),
    'all-commands-all-slots-us': Math.floor(usage.all.cpu),
    'net-bytes-sampled-commands-selected-slots': shownIf(hasSlots && sampleRatio > 1, usage.sampled.net),
    'net-bytes-all-commands-selected-slots': shownIf(hasSlots, usage.selected.net),
    'net-bytes-all-commands-all-slots': usage.all.net,
    'collection-start-time-unix-ms': Math.floor(report.startedWallMs),
    'collection-duration-ms': Math.floor(elapsed.ms),
    'total-cpu-time-user-ms': shownIf(hasCpu, elapsed.userMs),
    'total-cpu-time-sys-ms': shownIf(hasCpu, elapsed.systemMs),
    'total-net-bytes': shownIf(hasNet, usage.keys.net),
    'by-cpu-time-us': hasCpu ? hottest('cpu') : undefined,
    'by-net-bytes': hasNet ? hottest('net') : undefined,
  };
  writeData(reply, [fields]);
}

/** The first and the last slot of each run, or its only one. */
function rangesOf(slots: ReadonlySet<number>): readonly number[][] {
  const ranges: number[][] = [];
  for (const slot of Uint16Array.from(slots).sort()) {
    if (slots.has(slot - 1)) ranges.at(-1)![1] = slot;
    else ranges.push([slot]);
  }
  return ranges;
}

export const HOTKEYS: Command = container(
  {
    name: 'hotkeys',
    summary: "Find the keys that this node's clients use most",
    group: 'server',
    since: DEFAULTS.since,
    logVersion: DEFAULTS.logVersion,
  },
  [START, STOP, GET, RESET],
);
