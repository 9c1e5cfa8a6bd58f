import { type Command, Option } from 'commander';
import { environmentName } from '../config/environment.ts';
import { configSchema, SECTIONS, SETTINGS, type SettingName } from '../config/schema.ts';
import { Failure } from '../io/process/failure.ts';

/** Adds `--config` and a flag for every setting, except for secrets and the settings in `except`. */
export function addSettingOptions(command: Command, except: readonly SettingName[] = []): void {
  command.addOption(
    new Option('--config <file>', 'a configuration file like config/coterie.yaml (default: COTERIE_CONFIG)'),
  );
  for (const [title, section] of Object.entries(SECTIONS)) {
    for (const name of Object.keys(section) as SettingName[]) {
      if (except.includes(name)) continue;
      const option = optionOf(name);
      if (option !== undefined) command.addOption(option.helpGroup(`${title}:`));
    }
  }
  const secrets = [...SETTINGS].filter(([, { secret }]) => secret);
  for (const [name] of secrets) command.addOption(refusedSecret(name));
  const lines = secrets.map(([name, { help }]) => `  ${environmentName(name)}: ${help}`);
  const why =
    'Secrets can be set only in the environment or the file, because any local user can read command-line flags:';
  command.addHelpText('after', `\n${why}\n${lines.join('\n')}`);
  command.addHelpText(
    'after',
    '\nEvery setting can also be set in the environment: --bus-port as COTERIE_BUS_PORT. Keyspaces can be set only in a file.',
  );
}

function optionOf(name: SettingName): Option | undefined {
  const { help, allowed, placeholder, defaultText, defaultRule, secret } = SETTINGS.get(name)!;
  if (secret) return undefined;
  const sentence = help.replace(/\.$/, '');
  const shownAllowed = placeholder.includes('|') ? '' : `${allowed}; `;
  return new Option(
    `--${name} <${placeholder}>`,
    `${sentence} (${shownAllowed}default: ${defaultText ?? defaultRule})`,
  );
}

/** A hidden flag for a secret, which only raises an error that says where to set the secret instead. */
function refusedSecret(name: string): Option {
  return new Option(`--${name} <text>`).hideHelp().argParser(() => {
    throw new Failure(
      2,
      `--${name}: any local user can read command-line flags; expected ${environmentName(name)} or a file`,
    );
  });
}

/** The settings given as flags, by name, as text. */
export function settingFlags(command: Command): Record<string, string> {
  const flags: Record<string, string> = {};
  for (const option of command.options) {
    const name = option.long?.slice(2) ?? '';
    const value: unknown = command.getOptionValue(option.attributeName());
    if (name in configSchema.shape && typeof value === 'string') flags[name] = value;
  }
  return flags;
}
