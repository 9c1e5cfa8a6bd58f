import { parseSize } from '../../lib/units.ts';

/** One class of Redis's `client-output-buffer-limit`. A limit of 0 bytes is off. */
export interface OutputLimit {
  /** A client with this many unread bytes is disconnected at once. */
  readonly hardBytes: number;
  /** A client is disconnected after it has had this many unread bytes for `softMs` without a break. */
  readonly softBytes: number;
  readonly softMs: number;
}

/** Redis's `client-output-buffer-limit`. The class `slave` has no effect. */
export type OutputLimits = Readonly<Record<'normal' | 'slave' | 'pubsub', OutputLimit>>;

const MIB = 2 ** 20;

/** The limits of a node without the directive, whose subscribers are limited only by `output-buffer-limit`. */
export function defaultOutputLimits(outputBufferLimit = 64 * MIB): OutputLimits {
  return {
    normal: { hardBytes: 0, softBytes: 0, softMs: 0 },
    slave: { hardBytes: 256 * MIB, softBytes: 64 * MIB, softMs: 60_000 },
    pubsub: { hardBytes: outputBufferLimit, softBytes: 0, softMs: 0 },
  };
}

/** Parses groups of a class, a hard limit, a soft limit and seconds. @returns those classes, or Redis's error. */
export function parseOutputLimits(text: string): Partial<OutputLimits> | string {
  const words = text.trim().split(/ +/);
  if (words.length % 4 !== 0) return 'Wrong number of arguments in buffer limit configuration.';
  const limits: Partial<Record<keyof OutputLimits, OutputLimit>> = {};
  for (let i = 0; i < words.length; i += 4) {
    const kind = words[i]!.toLowerCase().replace(/^replica$/, 'slave');
    if (kind !== 'normal' && kind !== 'slave' && kind !== 'pubsub')
      return 'Invalid client class specified in buffer limit configuration.';
    const [hardBytes, softBytes] = [parseSize(words[i + 1]!), parseSize(words[i + 2]!)];
    if (hardBytes === undefined || softBytes === undefined || !/^\d{1,10}$/.test(words[i + 3]!))
      return 'Error in hard, soft or soft_seconds setting in buffer limit configuration.';
    limits[kind] = { hardBytes, softBytes, softMs: 1000 * Number(words[i + 3]) };
  }
  return limits;
}

export function formatOutputLimits(limits: OutputLimits): string {
  return Object.entries(limits)
    .map(([kind, { hardBytes, softBytes, softMs }]) => `${kind} ${hardBytes} ${softBytes} ${softMs / 1000}`)
    .join(' ');
}

/** The `output-buffer-limit` that does not disconnect a subscriber before its hard limit does. */
export function bufferLimitFor({ hardBytes }: OutputLimit): number {
  const [min, max] = [64 * 1024, 16 * 1024 * MIB];
  return Math.min(max, Math.max(min, hardBytes || max));
}
