import { fstatSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { temporaryDir } from '../../cli/server-process.ts';
import { interceptChanges } from './stores.ts';

type Files = ReadonlyMap<string, Buffer>;

/**
 * Runs `work`, and makes the directories that a power cut could leave before each of its changes. Files that are not
 * fsynced are empty. Of the changes to names since the directory's last fsync, either all survive, or only deletions,
 * or only deletions and replacements.
 */
export function* afterPowerCuts(directory: string, work: () => void): Generator<string> {
  const unsyncedInodes = new Set<number>();
  const unsyncedNames = new Set<string>();
  const contentOf = (name: string, path = join(directory, name)): Buffer =>
    unsyncedNames.has(name) || unsyncedInodes.has(statSync(path).ino) ? Buffer.alloc(0) : readFileSync(path);
  const list = (): Files => new Map(readdirSync(directory).map(name => [name, contentOf(name)]));
  let durable = list();
  const states: Files[] = [];
  interceptChanges((call, [file, second, options]) => {
    const now = list();
    const common = (from: Files, other: Files): Files => new Map([...from].filter(([name]) => other.has(name)));
    states.push(now, common(durable, now), common(now, durable));
    if (typeof file === 'string') {
      if (call === 'writeFileSync' && options === undefined) unsyncedNames.add(basename(file));
      if (call === 'renameSync' && unsyncedNames.delete(basename(file))) unsyncedNames.add(basename(String(second)));
    } else if (fstatSync(file as number).isDirectory()) durable = now;
    else unsyncedInodes[call === 'writeFileSync' ? 'add' : 'delete'](fstatSync(file as number).ino);
  }, work);
  const root = temporaryDir();
  for (const [i, files] of states.entries()) {
    const path = join(root, String(i));
    mkdirSync(path);
    for (const [name, content] of files) writeFileSync(join(path, name), content);
    yield path;
  }
}
