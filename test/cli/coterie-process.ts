import { expect, inject, onTestFinished } from 'vitest';
import { runProgram } from '../../src/cli/program.ts';
import { POISON_VARIABLE } from '../../src/config/environment.ts';
import { cleanEnvironment, Subprocess } from '../support/subprocess.ts';

interface ProcessOptions {
  /** Another executable than the one under test, such as an earlier release. */
  readonly program?: string | undefined;
  /** The open-file limit, if lower than this process's. */
  readonly openFiles?: number | undefined;
  /** A file descriptor for standard output, instead of `stdout`. */
  readonly output?: number | undefined;
}

/** The CLI under test in a child process, with its captured output. */
export class CoterieProcess extends Subprocess {
  constructor(
    args: readonly string[],
    env: Readonly<Record<string, string>> = {},
    { program = inject('program'), openFiles, output }: ProcessOptions = {},
  ) {
    const command = [process.execPath, program, ...args];
    if (openFiles !== undefined) command.unshift('sh', '-c', `ulimit -n ${openFiles} && exec "$0" "$@"`);
    super(command, { env: { ...cleanEnvironment(), [POISON_VARIABLE]: process.env[POISON_VARIABLE], ...env }, output });
  }
}

/** Starts a `CoterieProcess` that is killed after the current test. */
export function startCoterie(...args: ConstructorParameters<typeof CoterieProcess>): CoterieProcess {
  const started = new CoterieProcess(...args);
  onTestFinished(() => started.kill());
  return started;
}

/** Matches the result of a subcommand that has failed with this text among its errors. */
export function failure(text: string, status = 1): object {
  return { status, stderr: expect.stringContaining(text) };
}

/** What a transfer prints every ten seconds (`tools/progress.ts`). */
const PROGRESS_LINES = [
  /^coterie: \d+ (keys|MB)\n$/,
  /^coterie: \d+( of \d+)? MB, \d+ keys\n$/,
  /^coterie: restored so far: .*\n$/,
  /^coterie: verified \d+ of \d+ files\n$/,
  /^coterie: .*: read \d+ of \d+ files, and merged \d+ entries\n$/,
];

/** Runs a subcommand to completion in this process. `stderr` omits progress lines, which depend on the machine's speed. */
export async function coterie(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<{ readonly status: number; readonly stdout: string; readonly stderr: string }> {
  let [stdout, stderr] = ['', ''];
  const out = (text: string) => {
    stdout += text;
  };
  const err = (text: string) => {
    if (!PROGRESS_LINES.some(line => line.test(text))) stderr += text;
  };
  const status = await runProgram(args, { env, out, err });
  return { status, stdout, stderr };
}
