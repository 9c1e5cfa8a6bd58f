import { readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'vitest';
import { randomElement, shuffled } from '../../../src/lib/random.ts';
import { fieldOf, type Reply } from '../../../src/tools/redis-client/resp-client.ts';
import { until } from '../../support/until.ts';
import type { Machine } from './machine.ts';
import { LARGE_FIELD_BYTES, type Site } from './site.ts';

/** Something that the documentation tells an operator to do. It updates the model with what it promises. */
export type Step = (site: Site) => Promise<void>;

const anySignal = (site: Site) => randomElement(site.random, ['SIGTERM', 'SIGKILL'] as const)!;

export async function restartInTurn(site: Site, machines: readonly Machine[]): Promise<void> {
  for (const machine of machines) {
    await machine.stop(anySignal(site));
    site.start([machine]);
    await site.untilHealthy();
  }
}

/** Starts a machine while all are stopped, then the others. If it refuses and names a flag, all start with that. */
async function startAsAdvised(site: Site, first: Machine): Promise<void> {
  site.start([first]);
  await until(`${first.name} starts or refuses`, async () => {
    return !first.isRunning || /Ready to accept|read the data directory/.test(first.output);
  });
  const flag = /--restore [\w-]+/.exec(first.isRunning ? '' : first.output)?.[0].split(' ');
  site.start(
    site.members.filter(machine => machine !== first || flag !== undefined),
    flag,
  );
}

async function rewriteAll(site: Site): Promise<void> {
  for (const machine of site.members) await site.untilOk(() => machine, 'CONFIG', 'REWRITE');
}

function changePassword(site: Site): void {
  site.formerPasswords.push(site.password);
  site.password = `password-${site.formerPasswords.length}`;
}

const save: Step = async site => {
  // In a cluster of more than three, only some nodes have a replica to save.
  const [leader] = (await site.groups(site.anyMember())).map(group => fieldOf(group, 'leader'));
  const machine = site.members.find(({ name }) => name === leader) ?? site.members[0]!;
  const contents = await site.ledger.during(() => site.untilOk(() => machine, 'SAVE'));
  site.backup = { file: readFileSync(machine.dump), contents, shards: site.shards };
};

const restore: Step = async site => {
  if (site.backup === undefined) await save(site);
  const { file, contents, shards } = site.backup!;
  const marker = site.ledger.begin('key');
  await site.untilOk(() => site.members[0]!, 'SET', marker, marker);
  await site.stop(site.members, anySignal(site));
  await site.stopWrites();
  const machine = site.anyMember();
  writeFileSync(machine.dump, file);
  site.ledger.restore(contents);
  site.shards = shards;
  await startAsAdvised(site, machine);
  site.startWrites();
};

const backUpLargeElement: Step = async site => {
  const key = site.ledger.begin('large');
  const reply = await site.call(site.anyMember(), 'HSET', key, 'field', Buffer.alloc(LARGE_FIELD_BYTES, key));
  if (reply === 1) site.ledger.acknowledge(key);
  await save(site);
};

const rotatePassword: Step = async site => {
  const old = site.password;
  changePassword(site);
  expect(await site.anyMember().send(old, [['CONFIG', 'SET', 'requirepass', site.password]])).toEqual(['OK']);
  await rewriteAll(site);
};

/** Unless a command has changed the password before, each node keeps the old one until its own restart. */
const editPassword: Step = async site => {
  changePassword(site);
  for (const machine of site.members) machine.edit(/^(requirepass|user default) /, `requirepass ${site.password}`);
  for (const machine of site.members) {
    await machine.stop(anySignal(site));
    site.start([machine]);
    await site.untilHealthy([machine]);
  }
};

const joinWithFormerPassword: Step = async site => {
  if (site.formerPasswords.length === 0) await rotatePassword(site);
  const stranger = await site.addMachine(site.formerPasswords[0]);
  stranger.start(site.members);
  const hasJoined = async (): Promise<boolean> =>
    ((await site.call(site.members[0]!, 'COTERIE', 'NODES')) as readonly Reply[]).length > site.members.length;
  await until('the stranger is refused or joins', async () => /secret differs/.test(stranger.output) || hasJoined());
  expect(await hasJoined(), 'a former password opens the bus').toBe(false);
  await stranger.stop('SIGKILL');
};

/** The edit is later than the command, so it wins. */
const setThenEditSetting: Step = async site => {
  const machine = site.anyMember();
  await site.untilOk(() => machine, 'CONFIG', 'SET', 'maxmemory', String(site.maxMemory + 2 ** 30));
  site.maxMemory += 2 ** 31;
  await machine.stop('SIGTERM');
  machine.edit(/^maxmemory /, `maxmemory ${site.maxMemory}`);
  site.start([machine]);
};

const restartOne: Step = site => restartInTurn(site, [site.anyMember()]);

const restartAll: Step = async site => {
  await site.stop(site.members, anySignal(site));
  site.start(site.members);
};

/** A single server has saved all its writes at shutdown, so restoring that file loses none. */
const damageDisk: Step = async site => {
  const machine = site.anyMember();
  await machine.stop('SIGTERM');
  machine.damageManifest();
  if (site.members.length === 1) await startAsAdvised(site, machine);
  else site.start([machine]);
};

const reshard: Step = async site => {
  const count = randomElement(
    site.random,
    [1, 2, 3].filter(each => each !== site.shards),
  )!;
  const flags = ['--db', '0', '--shards', String(count), '--force'];
  expect(await site.cli(site.anyMember(), 'reshard', ...flags)).toMatchObject({ status: 0 });
  site.shards = count;
};

const replaceDisk: Step = async site => {
  const machine = site.anyMember();
  await machine.stop('SIGKILL');
  machine.wipe();
  site.start([machine]);
};

/** The new node's own `shards` must have no effect. */
const join: Step = async site => {
  const machine = await site.addMachine();
  machine.start(site.members, ['--shards', '4']);
  site.members = [...site.members, machine];
  await site.untilHealthy();
};

const joinAndLeave: Step = async site => {
  await join(site);
  const leaving = site.anyMember();
  const remaining = site.members.filter(machine => machine !== leaving);
  const check = ['--can-shrink-to', remaining.map(({ name }) => name).join(), '--wait', '120'];
  expect(await site.cli(leaving, 'status', ...check)).toMatchObject({ status: 0 });
  expect(await site.cli(leaving, 'leave')).toMatchObject({ status: 0 });
  site.members = remaining;
  await leaving.stop('SIGKILL');
};

const joinAndForget: Step = async site => {
  await join(site);
  const lost = site.anyMember();
  site.members = site.members.filter(machine => machine !== lost);
  await lost.stop('SIGKILL');
  await site.untilOk(() => site.members[0]!, 'COTERIE', 'NODE', 'FORGET', lost.name);
};

/** The survivor has every acknowledged write, so following the errors, on a node that has nothing, loses none. */
const loseMajorityOfDisks: Step = async site => {
  const [survivor, ...lost] = shuffled(site.random, site.members) as [Machine, Machine, Machine];
  await site.stopWrites();
  await site.untilOk(() => survivor, 'SAVE');
  await site.stop(lost, 'SIGKILL');
  for (const machine of lost) machine.wipe();
  site.start(lost);
  site.startWrites();
  const [operator] = lost;
  const probes = Array.from({ length: 30 }, (_, i) => ['GET', `probe:${i}`]);
  await site.whileGuarded('the keyspace has recovered', async () => {
    const errors = (await operator.send(site.password, probes)).filter(reply => reply instanceof Error);
    const advice = new Set(errors.flatMap(({ message }) => /COTERIE GROUPS BOOTSTRAP \S+/.exec(message) ?? []));
    for (const command of advice) await site.call(operator, ...command.split(' '));
    return errors.length === 0;
  });
  await site.untilOk(() => survivor, 'COTERIE', 'GROUPS', 'BOOTSTRAP', 'PLACEMENT');
};

export const SERVER_STEPS: Readonly<Record<string, Step>> = {
  backUpLargeElement,
  restore,
  rotatePassword,
  editPassword,
  joinWithFormerPassword,
  setThenEditSetting,
  restartAll,
  damageDisk,
  reshard,
};

export const CLUSTER_STEPS: Readonly<Record<string, Step>> = {
  ...SERVER_STEPS,
  restartOne,
  replaceDisk,
  joinAndLeave,
  joinAndForget,
  loseMajorityOfDisks,
};

const killTwo: Step = async site => {
  const machines = shuffled(site.random, site.members).slice(0, 2);
  await site.stop(machines, 'SIGKILL');
  site.start(machines);
};

export const ARCHIVE_STEPS: Readonly<Record<string, Step>> = { reshard, killTwo, replaceDisk };
