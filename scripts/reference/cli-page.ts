import { Command, Help, type Option } from 'commander';
import { PER_NODE_SETTINGS } from '../../src/cli/local-cluster/cluster-plan.ts';
import { addNodeOptions } from '../../src/cli/node-address.ts';
import { SUBCOMMANDS } from '../../src/cli/program.ts';
import { SERVER_USAGE } from '../../src/cli/server/server.ts';
import type { Shell } from '../../src/io/process/shell.ts';
import { code, codeList, escaped, linkTo, page, table } from './markdown.ts';

const INTRODUCTION = `The package installs \`coterie\`, and \`coterie-server\`, which is short for \`coterie server\`. In a checkout, \`npm run -s coterie --\` runs the same program. The README [compares \`server\`, \`start\` and \`cluster\`](../../README.md#ways-to-run-it).

The exit status is 0 for success, 1 for a failure, and 2 for a wrong argument or setting.`;

const HELP = new Help();
const CONNECTION_OPTIONS = addNodeOptions(new Command()).options;

/** The text of `docs/reference/cli.md`. */
export async function cliPage(): Promise<string> {
  const shell: Shell = { env: {}, out() {}, err() {} };
  const commands = await Promise.all(SUBCOMMANDS.values().map(async load => (await load())(shell)));
  const contents = commands.map(command => [linkTo(titleOf(command)), command.summary()]);
  return page('Command line', [
    INTRODUCTION,
    table(['Command', 'Purpose'], contents),
    ...commands.flatMap(command => [`## ${titleOf(command)}`, ...sectionOf(command)]),
    '## Connection options',
    'These follow `redis-cli`, so `-h` is the host. Unlike `redis-cli`, Coterie verifies the host name in a certificate.',
    table(['Option', 'Meaning'], CONNECTION_OPTIONS.map(rowOf)),
  ]);
}

function titleOf(command: Command): string {
  return code(`coterie ${command.name()}`);
}

function sectionOf(command: Command): string[] {
  if (command.name() === 'server') return [codeBlock(SERVER_USAGE), 'See the [directives](settings.md#redisconf).'];
  const visible = command.options.filter(({ hidden }) => !hidden);
  const { own = [], connection, setting } = Object.groupBy(visible, kindOf);
  const operands = command.registeredArguments.map(each => [code(each.name()), escaped(each.description)]);
  const blocks = [
    codeBlock(`coterie ${command.name()} ${command.usage()}`),
    escaped(command.description()),
    table(['Argument', 'Meaning'], [...operands, ...own.map(rowOf)]),
  ];
  if (connection) blocks.push('It also takes the [connection options](#connection-options).');
  if (setting) blocks.push('It also takes the [settings](settings.md) as flags, such as `--data-dir ./data`.');
  if (command.name() === 'cluster') blocks.push(`It sets these for each node itself: ${codeList(PER_NODE_SETTINGS)}.`);
  return blocks;
}

/** Only the flags of settings have a heading in `--help`. */
function kindOf(option: Option): 'own' | 'connection' | 'setting' {
  if (option.helpGroupHeading !== undefined) return 'setting';
  return CONNECTION_OPTIONS.some(({ flags }) => flags === option.flags) ? 'connection' : 'own';
}

function rowOf(option: Option): string[] {
  return [code(option.flags), `${escaped(HELP.optionDescription(option))}${option.mandatory ? ' (required)' : ''}`];
}

function codeBlock(text: string): string {
  return ['```', text.trimEnd(), '```'].join('\n');
}
