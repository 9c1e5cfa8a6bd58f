import type { Description } from '../../src/commands/syntax/description.ts';

const LATER_OPTIONS =
  /\|IFNE .*IFDNE digest|\|DIFF\|DIFF1\|ANDOR\|ONE|(?<=MAX)\|COUNT| \[NOVALUES\]| \[KEEPREF\|DELREF\|ACKED\]/;

/** A command's usage without the options that Redis 7.2 lacks. `redis-8.8.test.ts` compares those. */
export function usageInRedis72({ usage = '' }: Description): string {
  return usage.replace(LATER_OPTIONS, '');
}

/** Whether the command is one of those that came with the options of Redis 8.8. */
export function isOfRedis88({ since = '', group }: Description): boolean {
  return since.startsWith('8.') && (group === 'string' || group === 'stream');
}
