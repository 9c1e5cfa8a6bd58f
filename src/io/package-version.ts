import { readFileSync } from 'node:fs';
import { PACKAGE_ROOT } from './package-root.ts';

export function packageVersion(): string {
  return readPackage().version;
}

/**
 * Why this version of Node.js cannot run Coterie; undefined if it can. An old version runs this file before it can load
 * any other, so here and in `main.ts` there is no syntax that Node.js 12 lacks.
 */
export function whyNodeIsTooOld(running = process.versions.node): string | undefined {
  const needed = readPackage().engines.node.replace('>=', '');
  const [major, minor] = running.split('.').map(Number);
  const [leastMajor, leastMinor] = needed.split('.').map(Number);
  if (major! > leastMajor! || (major === leastMajor && minor! >= leastMinor!)) return undefined;
  return `needs Node.js ${needed} or later, and this is ${running}`;
}

function readPackage(): { readonly version: string; readonly engines: { readonly node: string } } {
  return JSON.parse(readFileSync(new URL('package.json', PACKAGE_ROOT), 'utf8'));
}
