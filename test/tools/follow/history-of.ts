import { tmpdir } from 'node:os';
import { onTestFinished } from 'vitest';
import type { History } from '../../../src/tools/follow/replica-link.ts';
import { Spool } from '../../../src/tools/rdb/spool.ts';

function spoolOf(bytes: Buffer): Spool {
  const spool = new Spool(tmpdir());
  onTestFinished(() => spool.discard());
  spool.write(bytes);
  spool.end();
  return spool;
}

/** All that a source has sent: an RDB file, and the commands after it. */
export function historyOf(rdb: Buffer, commands: Buffer): History & { readonly snapshot: Spool } {
  const [snapshot, stream] = [spoolOf(rdb), spoolOf(commands)];
  return { snapshot, stream, startOffset: 0, replicationId: '', receivedOffset: 0, appliedOffset: undefined };
}
