import { spawnSync } from 'node:child_process';
import { hasRedis, hasRedis72 } from '../commands/redis-process.ts';
import { findExecutable } from '../support/tools.ts';

/** A suite that `.ci/run` leaves out, at least on a slow machine. */
export interface Suite {
  readonly name: string;
  readonly command: readonly [executable: string, ...args: string[]];
  /** Further environment variables. */
  readonly env?: Readonly<Record<string, string>>;
  /** The tools that the suite needs and this machine lacks. */
  missing(): readonly string[];
}

const absent = (...executables: readonly string[]): string[] => executables.filter(name => !findExecutable(name));
const unless = (isPresent: boolean, tool: string): string[] => (isPresent ? [] : [tool]);
const succeeds = (executable: string, ...args: readonly string[]): boolean => spawnSync(executable, args).status === 0;

const needsRedis72 = (): string[] => unless(hasRedis72(), 'Redis 7.2');

/** The image for the Kubernetes suite. Setting it also consents to the use of kubectl's current context. */
const IMAGE = process.env['KUBERNETES_IMAGE'];

function script(name: string, missing: Suite['missing'], ...args: readonly string[]): Suite {
  return { name, command: ['npm', 'run', `test:${name}`, '--', ...args], missing };
}

const IN_CONTAINERS: readonly Suite[] = [
  script('image', () => [
    ...unless(succeeds('docker', 'info'), 'a running Docker engine'),
    ...unless(succeeds('docker', 'compose', 'version') || succeeds('docker-compose', 'version'), 'Compose'),
  ]),
  script(
    'kubernetes',
    () => [...absent('kubectl', 'helm', 'openssl'), ...unless(IMAGE !== undefined, 'KUBERNETES_IMAGE=IMAGE:TAG')],
    IMAGE ?? '',
  ),
  script('container', () => unless(succeeds('docker', 'info'), 'a running Docker engine')),
];

/**
 * The longest run every scenario, but with fewer repetitions or less data than by default. Those that need idle CPUs
 * come last, when the other lane has ended.
 */
const ON_THE_HOST: readonly Suite[] = [
  script('heavy', () => []),
  script('programs', () => absent('apt-get', 'go', 'mvn')),
  { ...script('long', () => []), env: { SEED_SHARE: '0.1' } },
  script('clients', () => [
    ...absent('go', 'java', 'mvn', 'cargo', 'python3', 'openssl'),
    ...unless(hasRedis72(), 'Redis 7.2'),
  ]),
  script('applications', () => absent('apt-get', 'micromamba')),
  script('mixed-versions', () => []),
  script('archive', () => absent('micromamba')),
  // Four rounds have each layout once, with every fault that fits it.
  script('black-box', needsRedis72, '--rounds', '4', '--steps', '4', '--minutes', '60'),
  script('resharding', needsRedis72, '--rounds', '1'),
  { ...script('migration', () => unless(hasRedis(), 'Redis 7.0 or 7.2')), env: { KEYS: '400000' } },
  // `test:long` has the scenarios on one node, with every policy in every database.
  script('limits', needsRedis72, ...'--nodes 3 --burst-mib 192 --catch-up-mib 1024 --cache-policies 2'.split(' ')),
  script('regions', () => []),
  script('large-cluster', () => []),
  script('speed', () => absent('redis-server', 'redis-benchmark', 'chrt', 'taskset')),
];

/** The lanes share no ports or bundles, as two runs of Vitest would. */
export const LANES: readonly (readonly Suite[])[] = [ON_THE_HOST, IN_CONTAINERS];
export const SUITES: readonly Suite[] = LANES.flat();
