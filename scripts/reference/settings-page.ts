import type { z } from 'zod';
import { environmentName } from '../../src/config/environment.ts';
import { keyspaceSchema } from '../../src/config/keyspace.ts';
import { OWN_DIRECTIVES, TRANSLATED, UNSUPPORTED, WITHOUT_EFFECT } from '../../src/config/redis/directives.ts';
import { SERVER_SETTINGS } from '../../src/config/redis/server-settings.ts';
import { SECTIONS } from '../../src/config/schema.ts';
import { settings } from '../../src/config/setting.ts';
import { RUNTIME_NUMBERS } from '../../src/protocol/redis/tuning-settings.ts';
import { code, codeList, escaped, linkTo, page, table } from './markdown.ts';

const INTRODUCTION = `A setting has the same name everywhere. The first of these sources that has it wins:

| Source | Example |
| --- | --- |
| A flag | \`--data-dir ./data\` |
| Under \`coterie server\`, a line of [\`redis.conf\`](#redisconf) | \`data-dir ./data\` |
| An environment variable | \`COTERIE_DATA_DIR=./data\` |
| The YAML file that \`--config\` or \`COTERIE_CONFIG\` names | \`data-dir: ./data\` |

[\`config/coterie.yaml\`](../../config/coterie.yaml) is such a file, with all defaults. It must be UTF-8, or UTF-16 with a byte-order mark. Write sizes as \`4096\`, \`64kb\`, \`512mb\` or \`1gb\`, and durations as \`500ms\`, \`10s\`, \`5m\`, \`1h\` or \`1d\`.

The defaults are those of \`coterie start\`. \`coterie server\` applies [the preset](../using/replacing-redis.md#the-preset), and follows Redis for \`bind\`, \`protected-mode\` and [persistence](../using/replacing-redis.md#data). A change needs a restart, unless the description names [\`CONFIG SET\`](../operating/operations.md#change-a-setting).`;

const KEYSPACES = `\`keyspaces\` can be set only in the YAML file, and replaces the [default list](../using/keyspaces.md):

\`\`\`yaml
keyspaces:
  - { db: 0, name: cache, policy: eventual, maxmemory: 1gb, maxmemory-policy: allkeys-lru }
  - { db: 1-15, name: jobs, policy: strong }
\`\`\``;

const REDIS_CONF =
  "`coterie server` reads Redis's directives, and the settings above. Where both have the same name, such as `port`, it has Redis's meaning. Begin a line with `#!coterie ` to make it a comment to Redis and a directive to Coterie.";

/** The text of `docs/reference/settings.md`. */
export function settingsPage(): string {
  const sections: readonly (readonly [title: string, ...blocks: string[]])[] = [
    ...Object.entries(SECTIONS).map(([title, section]) => [title, tableOf(section)] as const),
    ['Keyspaces', KEYSPACES, tableOf(keyspaceSchema.shape)],
    ['redis.conf', REDIS_CONF, ...directiveBlocks()],
  ];
  return page('Settings', [
    sections.map(([title]) => linkTo(title)).join(' · '),
    INTRODUCTION,
    ...sections.flatMap(([title, ...blocks]) => [`## ${title}`, ...blocks]),
  ]);
}

function tableOf(section: Readonly<Record<string, z.ZodType>>): string {
  const rows = Object.entries(section).map(([name, schema]) => {
    const { help, allowed, defaultText, defaultRule = 'required', mutable, secret } = settings.get(schema)!;
    const sentences = [escaped(help)];
    if (mutable) sentences.push('`CONFIG SET` can change it.');
    if (secret) sentences.push(`\`coterie start\` has no flag for it: use ${code(environmentName(name))} or the file.`);
    const standard = defaultText === undefined ? escaped(defaultRule) : code(defaultText);
    return [code(name), standard, escaped(allowed), sentences.join(' ')];
  });
  return table(['Setting', 'Default', 'Values', 'Description'], rows);
}

function directiveBlocks(): string[] {
  const own = Object.entries(OWN_DIRECTIVES).map(([name, { help }]) => [code(name), escaped(help)]);
  const unsupported = UNSUPPORTED.map(({ names, isFatal, advice }) => [
    codeList(names),
    `${isFatal ? 'Refuses to start' : 'Logs a warning'}: ${advice}`,
  ]);
  const mutable = [...Object.keys(RUNTIME_NUMBERS), 'client-output-buffer-limit'];
  return [
    '### Only under `coterie server`',
    table(['Directive', 'Description'], own),
    '### Supported directives',
    `${codeList(Object.keys(TRANSLATED))}.`,
    `Besides the settings marked above, \`CONFIG SET\` changes ${codeList(mutable)} on any node, and ${codeList([...Object.keys(SERVER_SETTINGS), 'dir'])} under \`coterie server\`.`,
    '### Unsupported directives',
    'A value that turns the feature off is accepted: `syslog-enabled yes` logs a warning, and `syslog-enabled no` does not.',
    table(['Directives', 'The node'], unsupported),
    '### Directives without effect',
    'A node accepts these, and logs one line with those that it was given.',
    `${codeList(WITHOUT_EFFECT)}.`,
  ];
}
