import { it } from 'vitest';
import { hasRedisCli } from '../commands/redis-process.ts';
import { SLOW } from '../support/long.ts';
import { temporaryDir } from './server-process.ts';
import { expectTranscript, pageOnFreePorts } from './transcript.ts';

it.runIf(hasRedisCli())('The tutorial prints what it shows', SLOW, async () => {
  await expectTranscript(await pageOnFreePorts('docs/using/tutorial.md'), temporaryDir());
});
