// Helpers for tests of nodes with an archive.
import { globSync, statSync } from 'node:fs';
import { sendRequests } from '../../src/tools/redis-client/resp-client.ts';
import { readFile } from '../support/read-file.ts';
import { DEADLINE_MS, until } from '../support/until.ts';

/** A field of `INFO persistence`. */
export async function archiveInfo(port: number, field: string, password?: string): Promise<string | undefined> {
  const requests = [...(password === undefined ? [] : [['AUTH', password]]), ['INFO', 'persistence']];
  const replies = await sendRequests({ host: '127.0.0.1', port }, requests, DEADLINE_MS);
  return new RegExp(`^archive_${field}:(\\w+)`, 'm').exec(String(replies.at(-1)))?.[1];
}

/** Waits until a node's archive has the present. @param write keeps the node from waiting for its heartbeat. @returns its last moment. */
export async function untilArchived(port: number, write?: () => Promise<unknown>): Promise<number> {
  const nowMs = Date.now();
  let lastMs = 0;
  await until(
    'the archive has the present',
    async () => {
      await write?.();
      lastMs = Number(await archiveInfo(port, 'last_time_ms'));
      return lastMs > nowMs;
    },
    5 * DEADLINE_MS,
  );
  return lastMs;
}

export function bytesIn(archive: string): number {
  return globSync(`${archive}/*/*/*.{base,log}`).reduce((sum, path) => sum + statSync(path).size, 0);
}

/** The command lines of the manual, in order. */
const DOCUMENTED: readonly string[] = readFile('docs/operating/recovery.md').match(/^(coterie|rclone) .*/gm)!;

/** The arguments of the manual's first command that has this text, with some of them replaced. */
export function documented(text: string, replacements: Readonly<Record<string, string>>): readonly string[] {
  const words = DOCUMENTED.find(line => line.includes(text))!.match(/"[^"]*"|\S+/g)!;
  return words
    .slice(1)
    .map(word => word.replaceAll('"', ''))
    .map(word => replacements[word] ?? word);
}
