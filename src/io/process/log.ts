import { type DestinationStream, pino } from 'pino';
import { prettyFactory } from 'pino-pretty';
import type { Config } from '../../config/config.ts';
import { escapeControls } from '../../lib/escape-controls.ts';
import type { Log, LogFields } from '../../lib/ports/log.ts';
import { fileOutput, standardOutput } from './text-output.ts';

/**
 * Creates a logger on standard output or a file. pino's own destination does not suit a node: in synchronous mode it blocks on a
 * full pipe, and in asynchronous mode it retries forever at exit, even if the reader is gone.
 */
export function createLog({ name, 'log-level': level, 'log-format': format }: Config, file?: string): Log {
  const output = file === undefined ? standardOutput() : fileOutput(file);
  const isTerminal = file === undefined && process.stdout.isTTY === true;
  const pretty = format === 'pretty' || (format === 'auto' && isTerminal);
  const logger = pino(
    {
      level,
      base: { name },
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: label => ({ level: label }) },
    },
    pretty ? prettyOn(output, isTerminal) : { write: line => output.write(escapeControls(line)) },
  );
  const logAt = (level: 'info' | 'warn' | 'error') => (event: string, fields?: LogFields) => {
    const lines = output.takeDropped();
    if (lines > 0) logger.error({ lines }, 'log lines were dropped while standard output was not writable');
    logger[level](fields ?? {}, event);
  };
  const setLevel = (level: Config['log-level']): void => {
    logger.level = level;
  };
  return { info: logAt('info'), warn: logAt('warn'), error: logAt('error'), setLevel };
}

/** Formats human-readable lines synchronously: pino-pretty's own stream loses the last lines before an exit. */
function prettyOn(destination: DestinationStream, isTerminal: boolean): DestinationStream {
  const { NO_COLOR } = process.env;
  const format = prettyFactory({
    colorize: isTerminal && !NO_COLOR,
    translateTime: 'SYS:HH:MM:ss.l',
    ignore: 'name',
    singleLine: true,
  });
  // The values are escaped first, because the colours are control sequences too.
  const escaped = (_: string, value: unknown): unknown => (typeof value === 'string' ? escapeControls(value) : value);
  return { write: line => destination.write(format(JSON.parse(line, escaped))) };
}
