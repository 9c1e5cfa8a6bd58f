import { expect, it } from 'vitest';
import { keyspacesOf } from '../../scripts/reference/commands-page.ts';
import { REFERENCE_PAGES } from '../../scripts/reference/pages.ts';
import { createCommandTable } from '../../src/commands/all-commands.ts';
import { alone, run } from '../node/nodes-with-disks.ts';
import { SLOW } from '../support/long.ts';
import { readFile } from '../support/read-file.ts';

it.each(Object.entries(REFERENCE_PAGES))('%s is up to date (npm run reference:write)', async (path, generate) => {
  expect(readFile(path)).toBe(await generate());
});

it('the command reference says "strong" for exactly the commands that another keyspace refuses', SLOW, () => {
  const nodes = alone();
  const commands = createCommandTable().withSubcommands.filter(each => each.usesKeyspace || each.runsInStateMachine);
  expect(commands.length).toBeGreaterThan(200);
  const mislabelled = commands.filter(command => {
    const words = command.fullName.split('|');
    while (!command.acceptsArgumentCount(words.length)) words.push(String(words.length));
    run(nodes, nodes.nodes.get('n1')!, 'DEL 1 2');
    const isRefused = / needs? a strong keyspace/.test(run(nodes, nodes.nodes.get('n1')!, words.join(' ')));
    return isRefused !== (keyspacesOf(command) === 'strong');
  });
  expect(mislabelled.map(({ fullName }) => fullName)).toEqual([]);
});
