import { DATABASES } from '../outcome.ts';
import type { Args, Reply } from '../resp.ts';
import { Errors, labelledValue, type Trial } from './scenario.ts';

const VALUE_BYTES = 512 << 10;
const KEYS = 64;
/** A fair server runs another client's write before it has run this many more commands with large values. */
const FAIR_COMMANDS = 128;
const BYSTANDER_PAUSE_MS = 5;

interface Burst {
  /** The number of commands for each MiB of `burstMib`. */
  readonly commandsPerMib: number;
  readonly hasLargeValues: boolean;
  commandAt(index: number): Args;
  /** Reads the result. */
  readonly check: Args;
}

const blobOf = (index: number): string => `blob:${index % KEYS}`;

/**
 * The other client's write, between two reads of how far the burst has got. All are in one slot, so they run in order.
 * Counting replies instead would measure this process, which reads its sockets late while it sends.
 */
const PROGRESS: Args = ['GETRANGE', blobOf(0), '0', '20'];
const BYSTANDER: readonly Args[] = [PROGRESS, ['INCR', `{${blobOf(0)}}bystander`], PROGRESS];

/** The index of the last write to the first blob. */
const progressIn = (reply: Reply): number => Number(/\n(\d+) /.exec(reply ?? '')?.[1] ?? 0);

/** In this order: the second reads what the first has written. */
const BURSTS: Readonly<Record<string, Burst>> = {
  'large values': {
    commandsPerMib: 2,
    hasLargeValues: true,
    commandAt: i => ['SET', blobOf(i), labelledValue(`${i}`, VALUE_BYTES)],
    check: PROGRESS,
  },
  'writes between large replies': {
    commandsPerMib: 16,
    hasLargeValues: false,
    commandAt: i => (i % 2 === 0 ? ['INCR', 'between'] : ['GET', blobOf(i >> 1)]),
    check: ['GET', 'between'],
  },
  'fields of one hash': {
    commandsPerMib: 100,
    hasLargeValues: false,
    commandAt: i => ['HSET', 'hash', `field:${i % 5_000}`, `${i}`],
    check: ['HMGET', 'hash', 'field:0', 'field:4999'],
  },
  'a hot counter': {
    commandsPerMib: 100,
    hasLargeValues: false,
    commandAt: () => ['INCR', 'hot'],
    check: ['GET', 'hot'],
  },
};

/** One client sends as fast as its socket allows, and never waits for a reply. Another one sends single commands. */
export async function bursts(trial: Trial): Promise<void> {
  for (const db of trial.sizes.burstDatabases ?? DATABASES)
    for (const [name, burst] of Object.entries(BURSTS)) await send(trial, db, `${name}, database ${db}`, burst);
}

async function send(trial: Trial, db: number, name: string, burst: Burst): Promise<void> {
  const { server, sizes, watchdog, observe, check, measure } = trial;
  const [sender, bystander] = [server.connect(db, db), server.connect(db, db)];
  const [errors, bystanderErrors] = [new Errors(), new Errors()];
  const count = burst.commandsPerMib * sizes.burstMib;
  let [sent, answered, mostAhead, slowestMs] = [0, 0, 0, 0];
  const standBy = async (): Promise<void> => {
    while (answered < count) {
      const [sentBefore, startMs] = [sent, performance.now()];
      const replies = await bystander.pipeline(BYSTANDER);
      for (const reply of replies) bystanderErrors.check(reply);
      mostAhead = Math.max(mostAhead, progressIn(replies[2]) - Math.min(sentBefore, progressIn(replies[0])));
      slowestMs = Math.max(slowestMs, performance.now() - startMs);
      await watchdog.pause(BYSTANDER_PAUSE_MS);
    }
  };
  await bystander.must('PING');
  const next = (): Args => burst.commandAt(sent++);
  const sending = sender.stream(count, next, reply => {
    answered++;
    errors.check(reply);
  });
  await Promise.all([sending, standBy()]);

  observe(`${name}: errors`, `${errors}`);
  observe(`${name}: errors of another client`, `${bystanderErrors}`);
  observe(`${name}: the result`, (await sender.must(...burst.check)).replaceAll('\r\n', ' '));
  if (burst.hasLargeValues) check(`${name}: another client is served meanwhile`, mostAhead < FAIR_COMMANDS);
  measure(`${name}: longest wait of another client, ms`, Math.round(slowestMs));
}
