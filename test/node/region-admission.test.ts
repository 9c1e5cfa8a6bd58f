import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { EVENTUAL, QUORUM } from '../dynamo/test-network.ts';
import { STRONG } from '../strong/strong-nodes.ts';
import { SLOW } from '../support/long.ts';
import { SYNC } from './nodes-with-disks.ts';
import { RegionNodes } from './region-nodes.ts';

const LATER = { expectNodes: 99 };
const SEVEN: KeyspacePolicy = { ...EVENTUAL, replicas: 7 };
const SLOPPY: KeyspacePolicy = { ...QUORUM, sloppy: true };
const TOO_MANY =
  'cannot have 3 regions, because database 0 has 7 replicas in each, and a key can have 15 in total: use fewer regions or replicas';
const NOT_SLOPPY = 'cannot have 2 regions, because database 1 is sloppy, which needs a single region: set sloppy: no';
const MOVED =
  'b1 is a member in region b, and cannot move to c: start it with --region b, or remove it from the cluster first';

describe('A new node without a region', () => {
  it('is refused by a cluster in which all members have one', () => {
    const nodes = new RegionNodes('a1 b1').form();
    nodes.start('x1', LATER);
    expect(nodes.refusalOf('x1')).toBe('x1 has no region, but all members do (a, b): start it with --region');
  });
});

describe('A member that restarts in another region', () => {
  it('is refused, and serves nothing', () => {
    const nodes = new RegionNodes('a1 b1').form();
    nodes.start('b1', { region: 'c' });
    expect(nodes.refusalOf('b1')).toBe(MOVED);
    expect(nodes.call('b1', 'GET k')).toMatch(/^-/);
  });

  it('cannot open its data-dir', () => {
    const nodes = new RegionNodes('a1 b1', { keyspaces: [SYNC] }).form();
    nodes.advance(1_200);
    expect(nodes.start('b1', { region: 'c' }).storage!.problem).toMatchObject({ found: 'unusable', reason: MOVED });
  });
});

describe('Keyspaces that do not allow the regions', () => {
  it.each([
    ['a1 b1 c1', SEVEN, TOO_MANY],
    ['a1 b1', SLOPPY, NOT_SLOPPY],
  ])('keep %s from bootstrapping', (names, keyspace, reason) => {
    const nodes = new RegionNodes(names, { keyspaces: [keyspace] });
    nodes.advance(2_000);
    expect(nodes.logged).toEqual([`a1: cannot form or join a cluster: ${reason}`]);
  });

  it('do not include strong ones', () => {
    const nodes = new RegionNodes('a1 b1 c1', { keyspaces: [EVENTUAL, { ...STRONG, replicas: 7 }] }).form();
    expect(nodes.members('c1')).toBe('a1 b1 c1');
  });

  it('admit only one of two regions that join at once', () => {
    const nodes = new RegionNodes('a1 a2', { keyspaces: [SEVEN] }).form();
    for (const name of ['b1', 'c1']) nodes.start(name, LATER);
    expect(nodes.refusalOf('c1')).toBe(TOO_MANY);
    nodes.form('a1 a2 b1');
  });

  it('keep a second region from joining', () => {
    const nodes = new RegionNodes('a1 a2', { keyspaces: [SLOPPY] }).form();
    nodes.start('b1', LATER);
    expect(nodes.refusalOf('b1')).toBe(NOT_SLOPPY);
  });

  it('keep a member from restarting, with or without its data-dir', () => {
    const nodes = new RegionNodes('a1 b1 c1', { keyspaces: [SYNC] }).form();
    nodes.advance(1_200);
    expect(nodes.start('b1', { keyspaces: [{ ...SYNC, replicas: 7 }] }).storage!.problem?.reason).toBe(TOO_MANY);
    nodes.start('c1', { keyspaces: [SEVEN] });
    expect(nodes.refusalOf('c1')).toBe(TOO_MANY);
  });

  it('stop a member that alone has them, when another region joins', SLOW, () => {
    const nodes = new RegionNodes('a1 b1', { keyspaces: [EVENTUAL] }).form();
    const b1 = nodes.start('b1', { keyspaces: [SEVEN] });
    nodes.form().start('c1', LATER);
    nodes.until(() => b1.member.supersededBecause !== undefined);
    expect([b1.member.supersededBecause, nodes.members('b1')]).toEqual([TOO_MANY, 'a1 b1']);
  });
});
