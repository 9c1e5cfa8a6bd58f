import { beforeEach, describe, expect, it } from 'vitest';
import type { Actors } from '../../src/cluster/clocks/actors.ts';
import { MirrorDatabase } from '../../src/mirror/mirror-database.ts';
import type { Node } from '../../src/node/node.ts';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { leaderlessOf } from '../../src/sim/checkers/stored-keyspace.ts';
import type { RecordStore } from '../../src/storage/record-store.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../dynamo/test-network.ts';
import { client, type Nodes, three } from '../node/test-nodes.ts';
import { SLOW } from '../support/long.ts';

const ALL: Partial<NodeOptions> = { keyspaces: [EVENTUAL, QUORUM, MIRROR] };
const NAMES = ['n1', 'n2', 'n3'];

let sessions = 0;

/** Sends commands to a database of each node, and returns their replies after a moment. */
function clientsOf(nodes: Nodes, db: number): ((...lines: string[]) => string)[] {
  return NAMES.map(name => {
    const { execute, output } = client(nodes.nodes.get(name)!, ++sessions);
    execute(`SELECT ${db}`);
    output();
    return (...lines) => {
      for (const line of lines) {
        expect(execute(line)).toBe(true);
        nodes.advance(40);
      }
      return output();
    };
  });
}

/** The records of a node, and the actors that they name. */
function storeIn(node: Node, db: number): { readonly store: RecordStore; readonly actors: Actors } {
  const { actors } = leaderlessOf(node)!.context;
  const database = node.cluster!.databases.get(db)!;
  const keyspace = database instanceof MirrorDatabase ? database.keyspace : leaderlessOf(node)!.keyspaces.get(db)!;
  return { store: keyspace.store, actors };
}

const bulk = (value: string): string => `$${value.length}\r\n${value}\r\n`;

describe.each([0, 1, 2])('A counter in database %i', db => {
  let nodes: Nodes;
  let asks: ReturnType<typeof clientsOf>;

  beforeEach(() => {
    nodes = three(ALL);
    asks = clientsOf(nodes, db);
  });

  function expectEverywhere(command: string, reply: string): void {
    nodes.advance(15_000);
    expect(asks.map(ask => ask(command))).toEqual(NAMES.map(() => reply));
    expect(asks[0]!('COTERIE CONVERGED') + asks[0]!('PING')).toBe(':0\r\n+PONG\r\n');
  }

  it('has the increments of all nodes, and GET shows their sum', () => {
    expect(asks[0]!('INCR k', 'INCRBY k 41')).toBe(':1\r\n:42\r\n');
    nodes.advance(500);
    expect(asks[1]!('DECR k', 'DECRBY k 50')).toBe(':41\r\n:-9\r\n');
    nodes.advance(500);
    expect(asks[2]!('INCRBYFLOAT k 0.5', 'INCR k')).toBe(
      `${bulk('-8.5')}-ERR value is not an integer or out of range\r\n`,
    );
    expectEverywhere('GET k', bulk('-8.5'));
  });

  it('increments a value that was SET, and keeps its expiry', SLOW, () => {
    asks[0]!('SET k 5 EX 100');
    const expiry = asks[0]!('EXPIRETIME k');
    nodes.advance(500);
    expect(asks[1]!('INCR k')).toBe(':6\r\n');
    expectEverywhere('GET k', bulk('6'));
    expectEverywhere('EXPIRETIME k', expiry);
  });

  it('restarts from zero after SET, DEL and an expiry', () => {
    asks[0]!('INCRBY k 7');
    nodes.advance(500);
    asks[1]!('SET k 100');
    nodes.advance(500);
    expect(asks[2]!('INCR k')).toBe(':101\r\n');
    nodes.advance(500);
    expect(asks[0]!('DEL k', 'INCR k', 'PEXPIRE k 1000')).toBe(':1\r\n:1\r\n:1\r\n');
    nodes.advance(2_000);
    expect(asks[1]!('GET k', 'INCRBY k 3', 'TTL k')).toBe('$-1\r\n:3\r\n:-1\r\n');
    expectEverywhere('GET k', bulk('3'));
  });

  it('survives the removal of tombstones', SLOW, () => {
    asks[0]!('INCRBY k 7', 'DEL k');
    nodes.advance(60_000);
    expect(asks[0]!('INCR k')).toBe(':1\r\n');
    nodes.advance(500);
    expect(asks[1]!('INCR k')).toBe(':2\r\n');
    expectEverywhere('GET k', bulk('2'));
  });

  it('is deleted by FLUSHDB, and counts from 0 then', SLOW, () => {
    asks[0]!('INCRBY k 7');
    nodes.advance(500);
    asks[1]!('FLUSHDB');
    nodes.advance(1_000);
    asks[1]!();
    expect(asks[2]!('INCR k')).toBe(':1\r\n');
    expectEverywhere('GET k', bulk('1'));
  });

  it('accepts increments from 1,000 processes, and rejects the next with advice', SLOW, () => {
    const bytes = Buffer.from('k');
    for (const name of NAMES) {
      const { store, actors } = storeIn(nodes.nodes.get(name)!, db);
      for (let i = 0; i < 1_000; i++) {
        const dot = { actor: actors.intern(`old${i}.00`), stamp: i + 1 };
        store.addUnits(slotOf(bytes), store.hashOf(bytes), bytes, 10n ** 17n, dot, 0);
      }
    }
    expect(asks[0]!('INCR k')).toMatch(/^-ERR 1000 processes have incremented this key/);
    expect(asks[0]!('GETDEL k', 'INCRBY other 1000')).toBe(`${bulk('1000')}:1000\r\n`);
  });

  it('accepts increments from a node that can fold 1,000 totals of its earlier processes', SLOW, () => {
    const bytes = Buffer.from('k');
    for (const name of NAMES) {
      const { store, actors } = storeIn(nodes.nodes.get(name)!, db);
      for (let i = 0; i < 1_000; i++) {
        const dot = { actor: actors.intern(`n1.old${i}`), stamp: i + 1 };
        store.addUnits(slotOf(bytes), store.hashOf(bytes), bytes, 10n ** 17n, dot, 0);
      }
    }
    nodes.advance(60_000);
    expect(asks[0]!('INCR k')).toBe(':1001\r\n');
    expectEverywhere('GET k', bulk('1001'));
  });

  it('keeps its increments across a restart from disk', SLOW, () => {
    const keyspaces = ALL.keyspaces!.map(each => ({ ...each, durability: 'sync' as const }));
    nodes = three({ keyspaces });
    asks = clientsOf(nodes, db);
    asks[0]!('SET k 10', 'INCR k');
    nodes.advance(500);
    asks[1]!('INCR k');
    nodes.advance(1_000);
    for (const name of NAMES) nodes.kill(name);
    for (const name of NAMES) nodes.add(name, { keyspaces });
    nodes.linkAll();
    nodes.advance(5_000);
    asks = clientsOf(nodes, db);
    expect(asks[2]!('INCR k')).toBe(':13\r\n');
    expectEverywhere('GET k', bulk('13'));
  });
});

describe.each([0, 2])('Nodes that cannot reach each other, in database %i,', db => {
  let nodes: Nodes;
  let asks: ReturnType<typeof clientsOf>;

  beforeEach(() => {
    nodes = three(ALL);
    asks = clientsOf(nodes, db);
  });

  function heal(): void {
    nodes.lost = () => false;
    nodes.advance(15_000);
  }

  it('increment concurrently, and all increments count', () => {
    asks[0]!('SET k 100');
    nodes.advance(500);
    nodes.lost = () => true;
    expect(asks.map(ask => ask('INCR k', 'INCR k'))).toEqual(NAMES.map(() => ':101\r\n:102\r\n'));
    heal();
    expect(asks.map(ask => ask('GET k'))).toEqual(NAMES.map(() => bulk('106')));
    expect(asks[0]!('COTERIE CONVERGED') + asks[0]!('PING')).toBe(':0\r\n+PONG\r\n');
  });

  it('increment a key that another one sets: both the new value and the increments survive', () => {
    nodes.lost = () => true;
    asks[0]!('SET k 10');
    const reply = asks[1]!('INCR k');
    // In database 0 the node first queries the others for a key that it does not have.
    nodes.advance(600);
    expect(reply + asks[1]!()).toBe(':1\r\n');
    heal();
    expect(asks.map(ask => ask('GET k'))).toEqual(NAMES.map(() => bulk('11')));
  });

  it('increment a key that another one deletes: increments that the deletion has not seen survive', () => {
    asks[0]!('INCRBY k 100');
    nodes.advance(500);
    nodes.lost = () => true;
    asks[0]!('DEL k');
    asks[1]!('INCRBY k 3');
    heal();
    expect(asks.map(ask => ask('GET k'))).toEqual(NAMES.map(() => bulk('3')));
  });
});
