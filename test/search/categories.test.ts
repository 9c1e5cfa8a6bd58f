import { expect, it } from 'vitest';
import { lineOf, parseAclFile } from '../../src/commands/acl/acl-file.ts';
import { TABLE } from '../../src/commands/execution/command-lookup.ts';
import { UserRules } from '../../src/commands/permissions/user-rules.ts';
import { applyOn, testMachine, transactionOf } from '../strong/test-machine.ts';

const COMMANDS = ['search', 'info', '_list', 'tagvals', 'create', 'dropindex', 'config|set'];

function allowedTo({ permissions }: UserRules): string {
  const isAllowed = (name: string) => !permissions.denialOf(TABLE.lookupFullName(Buffer.from(`ft.${name}`))!, [], 0);
  return COMMANDS.filter(isAllowed).join(' ');
}

function setUser(rules: string, before = UserRules.read('', TABLE)): UserRules {
  return before.with(rules.split(' ')) as UserRules;
}

function inFile(line: string): UserRules {
  return (parseAclFile(line, TABLE) as Map<string, UserRules>).get('u')!;
}

it.for([
  ['+@read', 'search info _list tagvals', 'search tagvals'],
  ['(+@write)', 'create dropindex', 'dropindex'],
  ['+@all -@admin', 'search info _list tagvals create dropindex', 'search info tagvals create dropindex'],
  ['+@all -@dangerous', 'search info _list tagvals create', 'search info _list create config|set'],
  ['+@all -@read +@search', COMMANDS.join(' '), COMMANDS.join(' ')],
  ['+@search -@write', 'search info _list tagvals', 'search info _list tagvals create config|set'],
] as const)("%s keeps its meaning for a stored user, and has Redis's for a new one", ([rules, former, ofRedis]) => {
  for (const [user, expected] of [
    [inFile(`user u ${rules}`), former],
    [setUser(rules), ofRedis],
  ] as const) {
    expect(allowedTo(user)).toBe(expected);
    expect(allowedTo(setUser('on >password', user))).toBe(expected);
    expect(allowedTo(setUser(`reset ${rules}`, user))).toBe(expected);
    expect(allowedTo(inFile(lineOf({ name: 'u', rules: user })))).toBe(expected);
    expect(user.shownText).toBe(UserRules.read(rules, TABLE).text);
  }
});

it("a replica uses Redis's categories only in entries that no 0.6.0 node applies", () => {
  const caller = { clientId: 1, db: 0, user: 'u', permissions: setUser('~* +@write').permissionsText };
  const request = { ...transactionOf('FT.CREATE i SCHEMA t TEXT'), caller };
  const machine = testMachine();
  expect(applyOn(machine, [request], { version: 5 })[0]).toContain('+OK');
  expect(applyOn(machine, [request], { version: 6 })[0]).toContain('NOPERM');
});
