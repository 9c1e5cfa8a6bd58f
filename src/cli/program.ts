import { Command, CommanderError } from 'commander';
import { AclFileError } from '../io/config/system-acl-file.ts';
import { MissingAddonError, requireXxhashAddon } from '../io/package/xxhash-addon.ts';
import { packageVersion } from '../io/package-version.ts';
import { Failure } from '../io/process/failure.ts';
import { escaping, type Shell } from '../io/process/shell.ts';
import { TlsError } from '../io/tls/pem-files.ts';
import { hintAtServer } from './server/hints.ts';

/** The exit status for a usage error or an invalid configuration. */
const USAGE_ERROR = 2;

/** Only the invoked command is loaded: loading all of them takes longer than running `status`. */
export const SUBCOMMANDS = new Map<string, () => Promise<(shell: Shell) => Command>>([
  ['start', async () => (await import('./start.ts')).startCommand],
  // Only for the list of commands: its arguments follow the rules of redis-server, not those of Commander.
  ['server', async () => () => new Command('server').summary('run a node in place of redis-server')],
  ['cluster', async () => (await import('./local-cluster/cluster.ts')).clusterCommand],
  ['status', async () => (await import('./admin/status.ts')).statusCommand],
  ['leave', async () => (await import('./admin/leave.ts')).leaveCommand],
  ['reshard', async () => (await import('./admin/reshard.ts')).reshardCommand],
  ['backup', async () => (await import('./transfer/backup.ts')).backupCommand],
  ['archive', async () => (await import('./transfer/archive.ts')).archiveCommand],
  ['restore', async () => (await import('./transfer/restore.ts')).restoreCommand],
  ['import', async () => (await import('./transfer/import.ts')).importCommand],
  ['export', async () => (await import('./transfer/export.ts')).exportCommand],
  ['simulate', async () => (await import('./simulate/simulate.ts')).simulateCommand],
]);

/** Runs the subcommand that `args` names. @returns the exit status. */
export async function runProgram(args: readonly string[], output: Shell): Promise<number> {
  const shell = escaping(output);
  try {
    requireXxhashAddon();
    const serverArgs = args[0] === 'server' ? args.slice(1) : args.join(' ') === 'help server' && ['--help'];
    if (serverArgs) await (await import('./server/server.ts')).runServer(serverArgs, shell);
    else await (await programFor(args[0] ?? '', shell)).parseAsync(args, { from: 'user' });
    return 0;
  } catch (error) {
    if (error instanceof CommanderError) {
      const hint = args[0] === 'start' && error.exitCode !== 0 && (await hintAtServer(args, error.code));
      if (hint) shell.err(`coterie: ${hint}\n`);
      return error.exitCode === 0 ? 0 : USAGE_ERROR;
    }
    const failure =
      error instanceof TlsError || error instanceof AclFileError || error instanceof MissingAddonError
        ? new Failure(USAGE_ERROR, error.message)
        : error;
    if (!(failure instanceof Failure)) throw failure;
    for (const line of failure.lines) shell.err(`coterie: ${line}\n`);
    return failure.status;
  }
}

/** The parser for this subcommand, or for all if there is none of that name. */
async function programFor(name: string, shell: Shell): Promise<Command> {
  const program = new Command('coterie')
    .description('A distributed, replicated key-value store that speaks the Redis protocol.')
    .version(packageVersion(), '-v, --version');
  const invoked = SUBCOMMANDS.get(name);
  for (const load of invoked === undefined ? SUBCOMMANDS.values() : [invoked])
    program.addCommand((await load())(shell));
  for (const command of [program, ...program.commands]) {
    command.exitOverride().configureOutput({
      writeOut: text => shell.out(text),
      writeErr: text => shell.err(text),
      outputError: text => shell.err(`coterie: ${toSingleLine(text)}\n`),
    });
  }
  return program;
}

/** Commander's message on one line, without its prefix. Excess arguments and the text after a `=` may be a password. */
function toSingleLine(text: string): string {
  return text
    .trim()
    .replace(/^error: /, '')
    .replace(/('--[\w-]+)=[^']*'/, "$1'")
    .replace(/(but got \d+): .*/s, '$1.')
    .replaceAll('\n', ' ');
}
