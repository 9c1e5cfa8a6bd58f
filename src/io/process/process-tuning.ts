/** The settings of V8 and glibc for a process that runs nothing but a node (decision 0014). */
import { isSmallContainer, isTightContainer } from '../startup/small-container.ts';

/**
 * A small young generation, because V8 never shrinks it and Coterie gains nothing from a large one. V8's thread pool is
 * sized to the machine (0) instead of four (decision 0016).
 *
 * V8 counts new buffers towards the limit of the old generation. Without a minimum for that limit, every 25 MiB of them
 * would cause a full collection.
 */
export const NODE_FLAGS: readonly string[] = [
  `--max-semi-space-size=${isSmallContainer() ? 8 : 16}`,
  '--v8-pool-size=0',
  ...(isTightContainer() ? [] : ['--initial-old-space-size=96']),
];

/**
 * glibc gives each allocation of this size its own mapping, so that a store's freed pages return to the OS. It retains
 * smaller blocks, which a large value cannot reuse.
 */
export const NODE_ENVIRONMENT = { MALLOC_MMAP_THRESHOLD_: String(isTightContainer() ? 128 << 10 : 1 << 20) } as const;

/** Whether `process.execve` may be called. */
export const CAN_EXEC =
  process.platform !== 'win32' && !('bun' in process.versions) && process.permission === undefined;

/** A path that names an inherited file descriptor, as a shell's `<(command)` does. */
const DESCRIPTOR_PATH = /\/(dev|proc\/self)\/fd\//;

/**
 * Replaces this process by one with `NODE_FLAGS` and `NODE_ENVIRONMENT`, which only take effect at startup. The process
 * id and the standard streams stay, and so does any setting that the user has made.
 *
 * Returns if the process has the flags already, or cannot be replaced.
 */
export function restartTuned(): void {
  const missing = NODE_FLAGS.filter(flag => !isGiven(flag));
  if (missing.length > 0) restartProcess(missing);
  // The heap has its limits now. While this flag differs from its default, V8 rejects the cached code of Node.js.
  process.getBuiltinModule('node:v8').setFlagsFromString('--initial-old-space-size=0');
}

/** Replaces this process by one with the same arguments, and these flags for Node.js. Returns if that is impossible. */
export function restartProcess(flags: readonly string[] = []): void {
  const { argv, env, execArgv, execPath } = process;
  // `execve` closes all other file descriptors, including the channel to a parent process.
  const needsDescriptors =
    process.send !== undefined || [...argv, ...Object.values(env)].some(text => DESCRIPTOR_PATH.test(text!));
  if (!CAN_EXEC || needsDescriptors) return;
  process.execve?.(execPath, [execPath, ...flags, ...execArgv, ...argv.slice(1)], { ...NODE_ENVIRONMENT, ...env });
}

/** V8's defaults are 400 and 3,000. */
const EARLY_OPTIMIZATION = ['--invocation-count-for-maglev=100', '--invocation-count-for-turbofan=600'];

/**
 * Limits the heap's growth between full collections, where V8 would let it quadruple. A small container also does
 * without the mid-tier compiler: the first load queues hundreds of jobs for it, and glibc retains their 30 MiB.
 *
 * Pretenuring is off, because one burst would make V8 allocate all later requests in the old generation.
 *
 * Call this after startup: with these flags V8 rejects all cached code, including that of Node.js itself.
 */
export function tuneV8(): void {
  const flags = isSmallContainer() ? ['--heap-growing-percent=30', '--no-maglev'] : ['--heap-growing-percent=100'];
  setFlags([...flags, '--no-allocation-site-pretenuring']);
}

/**
 * For a node that runs much code only once per log entry, which V8 would take minutes to optimize. Call this after a
 * first load, whose code would not run again.
 */
export function optimizeEarly(): void {
  if (!isSmallContainer()) setFlags(EARLY_OPTIMIZATION);
}

function setFlags(flags: readonly string[]): void {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8');
  for (const flag of flags) if (!isGiven(flag)) setFlagsFromString(flag);
}

/** Whether Node.js was started with this flag, whatever its value. */
function isGiven(flag: string): boolean {
  const given = [...process.execArgv, process.env['NODE_OPTIONS']].join(' ');
  return given.replaceAll('_', '-').includes(flag.split('=')[0]!);
}
