import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';

export const OLD_VERSION = '0.3.0';
const OLD_COMMIT = '6f37195';

const ROOT = join(import.meta.dirname, '../..');

/** Extracts the previous release to a folder that can resolve `node_modules`. Returns the path of its executable. */
export function extractOldProgram(): string {
  const folder = join(ROOT, '.cache', `version-${OLD_VERSION}`);
  if (!existsSync(folder)) {
    mkdirSync(dirname(folder), { recursive: true });
    const unfinished = mkdtempSync(`${folder}-`);
    const sources = ['package.json', 'src', 'console', 'lua'];
    const archive = execFileSync('git', ['archive', OLD_COMMIT, ...sources], { cwd: ROOT, maxBuffer: 1 << 28 });
    execFileSync('tar', ['-xf', '-', '-C', unfinished], { input: archive });
    renameSync(unfinished, folder);
  }
  return join(folder, 'src', 'main.ts');
}
