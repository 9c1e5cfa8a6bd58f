import { spawnSync } from 'node:child_process';
import { hasRedis, hasRedis72 } from '../commands/redis-process.ts';
import { findExecutable } from '../support/tools.ts';

/** A suite that `.ci/run` leaves out. */
export interface Suite {
  readonly name: string;
  readonly command: readonly [executable: string, ...args: string[]];
  /** The tools that the suite needs and this machine lacks. */
  missing(): readonly string[];
}

const absent = (...executables: readonly string[]): string[] => executables.filter(name => !findExecutable(name));
const unless = (isPresent: boolean, tool: string): string[] => (isPresent ? [] : [tool]);
const succeeds = (executable: string, ...args: readonly string[]): boolean => spawnSync(executable, args).status === 0;

/** The image for the Kubernetes suite. Setting it also consents to the use of kubectl's current context. */
const IMAGE = process.env['KUBERNETES_IMAGE'];

function script(name: string, missing: Suite['missing'], ...args: readonly string[]): Suite {
  return { name, command: ['npm', 'run', `test:${name}`, '--', ...args], missing };
}

/** The longest come last. */
export const SUITES: readonly Suite[] = [
  script('regions', () => []),
  script('large-cluster', () => []),
  script('clients', () => [
    ...absent('go', 'java', 'mvn', 'cargo', 'python3', 'openssl'),
    ...unless(hasRedis72(), 'Redis 7.2'),
  ]),
  script('applications', () => absent('apt-get', 'micromamba')),
  script('image', () => [
    ...unless(succeeds('docker', 'info'), 'a running Docker engine'),
    ...unless(succeeds('docker', 'compose', 'version') || succeeds('docker-compose', 'version'), 'Compose'),
  ]),
  script(
    'kubernetes',
    () => [...absent('kubectl', 'helm', 'openssl'), ...unless(IMAGE !== undefined, 'KUBERNETES_IMAGE=IMAGE:TAG')],
    IMAGE ?? '',
  ),
  script('limits', () => unless(hasRedis72(), 'Redis 7.2')),
  script('black-box', () => unless(hasRedis72(), 'Redis 7.2')),
  script('resharding', () => unless(hasRedis72(), 'Redis 7.2')),
  script('migration', () => unless(hasRedis(), 'Redis 7.0 or 7.2')),
  script('long', () => []),
];
