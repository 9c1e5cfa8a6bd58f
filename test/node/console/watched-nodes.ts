import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import type { Backups } from '../../../src/lib/ports/disk.ts';
import { overviewOf } from '../../../src/node/console/overview.ts';
import type { NodeOptions } from '../../../src/node/options/node-options.ts';
import type { Overview } from '../../../src/node/reporting/views.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../../dynamo/test-network.ts';
import { STRONG } from '../../strong/strong-nodes.ts';
import { client, Nodes } from '../test-nodes.ts';

/** The default keyspaces without a data directory, and with one. */
export const IN_MEMORY: readonly KeyspacePolicy[] = [EVENTUAL, { ...QUORUM, readRepair: 'blocking' }, MIRROR, STRONG];
export const ON_DISK: readonly KeyspacePolicy[] = IN_MEMORY.map(policy => ({
  ...policy,
  durability: policy.write === 'one' ? 'batched' : 'sync',
}));

const BACKUPS: Backups = {
  setAside: (_, done) => done({ path: '/data/set-aside' }),
  make: (name, done) => done({ path: `/backups/${name}` }),
};

/** Nodes n1, n2, … with an open console. */
export class WatchedNodes extends Nodes {
  readonly #dbs: readonly number[];
  #lastClientId = 0;

  constructor(
    keyspaces: readonly KeyspacePolicy[] = ON_DISK,
    size = 3,
    optionsOf = (_name: string): Partial<NodeOptions> => ({}),
  ) {
    super(name => ({ keyspaces, expectNodes: size, ...optionsOf(name) }));
    this.#dbs = keyspaces.map(({ db }) => db);
    this.start(...Array.from({ length: size }, (_, i) => `n${i + 1}`));
    this.advance(3_000);
  }

  /** Starts nodes, lets them read their disks, and links them with all others. */
  start(...names: readonly string[]): void {
    for (const name of names) this.add(name, {}, { backups: BACKUPS });
    this.advance(20);
    const all = [...this.nodes.keys()];
    for (const a of names) for (const b of all) if (!names.includes(b) || a < b) this.link(a, b);
  }

  /** What the page gets from this node. */
  look(name = 'n1'): Overview {
    let overview: Overview | undefined;
    const node = this.node(name);
    node.reports.refresh(() => {
      overview = overviewOf(node, { name: 'default', hasLoggedIn: false, maySeeSlowCommands: true });
    });
    this.settle();
    for (let ms = 0; overview === undefined && ms < 1_000; ms += 20) this.advance(20);
    if (overview === undefined) throw new Error('the console has not answered within a second');
    return overview;
  }

  /** Sends each command on a connection of its own, and lets time pass until all have their replies. */
  replies(name: string, commands: readonly (readonly [db: number, line: string])[]): readonly string[] {
    const clients = commands.map(([db, line]) => {
      const connection = client(this.node(name), ++this.#lastClientId);
      connection.execute(`SELECT ${db}`);
      connection.output();
      connection.execute(line);
      return { ...connection, reply: '' };
    });
    for (let ms = 0; clients.some(({ reply }) => reply === '') && ms < 15_000; ms += 20) {
      this.advance(20);
      for (const each of clients) each.reply += each.output();
    }
    return clients.map(({ reply }) => reply.trimEnd());
  }

  reply(name: string, db: number, line: string): string {
    return this.replies(name, [[db, line]])[0]!;
  }

  /** The databases in which a client of this node fails to read or to write a key. */
  failing(name = 'n1'): readonly number[] {
    const commands = this.#dbs.flatMap(db => [[db, 'GET probe'] as const, [db, 'SET probe v'] as const]);
    const replies = this.replies(name, commands);
    return this.#dbs.filter(db => commands.some(([of], i) => of === db && !/^[+$]/.test(replies[i]!)));
  }
}
