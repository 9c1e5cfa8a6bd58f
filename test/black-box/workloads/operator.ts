import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { CommandGenerator } from '../commands/command-generator.ts';
import { SERVER_COMMANDS } from '../commands/command-table.ts';
import { KeyPool } from '../commands/key-pool.ts';
import type { Connection } from '../connection.ts';
import type { Workload } from '../load.ts';
import type { NodeProcess } from '../node-process.ts';
import { DATABASES, STRONG } from '../outcome.ts';
import { type Args, shownCommand, succeeded } from '../resp.ts';
import { type Rng, times } from '../rng.ts';
import { SHARED, type Stage } from '../stage.ts';
import { Finding } from '../watchdog.ts';
import { StagedWorkload } from './staged-workload.ts';

/**
 * Sends all commands that are not on data, scrapes metrics and takes backups, also at nodes that are still starting. Only
 * the deadline judges the replies.
 */
export class Operator extends StagedWorkload implements Workload {
  readonly name = 'operator';
  readonly isHeavy = true;
  readonly #generator: CommandGenerator;
  #backups = 0;

  constructor(stage: Stage, rng: Rng) {
    super(stage, rng);
    this.#generator = new CommandGenerator(
      rng,
      new KeyPool(`${SHARED}operator:`, rng, { elements: 1_000, valueBytes: 100_000 }),
    );
  }

  async step(): Promise<void> {
    const rng = this.rng;
    const node = rng.pick(this.stage.cluster.nodes);
    const db = rng.pick([...DATABASES, STRONG, STRONG]);
    const [disconnections, wasReady] = [node.disconnections(db), node.isReady];
    await node.visit(db, async connection => {
      for (const args of [...times(3, () => this.#draw()), ['INFO', 'everything'], this.#explain()]) {
        const reply = await connection.call(...args);
        if (reply === undefined && wasReady)
          await node.explainClose(db, disconnections, `the operator at ${shownCommand(args)}`);
        if (succeeded(reply)) this.stage.tally.add('server commands');
      }
      if (node.settings.dataDir !== undefined && rng.chance(0.02)) await this.#backUp(node, connection);
    });
    if (rng.chance(0.2)) await this.#scrape(node);
  }

  #draw(): Args {
    const command = this.rng.pick(SERVER_COMMANDS);
    const args = this.#generator.call(command, this.#generator.keyFor(command));
    // BOOTSTRAP would replace the keyspace's Raft group.
    return args.includes('BOOTSTRAP') ? this.#draw() : args;
  }

  /** Builds a COTERIE EXPLAIN for a key that a client uses. */
  #explain(): Args {
    return ['COTERIE', 'EXPLAIN', this.rng.pick([...this.stage.histories.keys()].slice(-200)) ?? 'none'];
  }

  async #backUp(node: NodeProcess, connection: Connection): Promise<void> {
    const name = `during-${this.#backups++}`;
    if (!succeeded(await connection.call('COTERIE', 'BACKUP', name))) return;
    this.stage.tally.add('backups');
    rmSync(join(this.stage.cluster.backupDir, name, node.name), { recursive: true });
  }

  async #scrape(node: NodeProcess): Promise<void> {
    const { watchdog, tally } = this.stage;
    const scraped = fetch(`http://127.0.0.1:${node.settings.httpPort}/metrics`)
      .then(async response => ({ status: response.status, text: await response.text() }))
      .catch(() => undefined);
    const response = await watchdog.expect(() => `the metrics of ${node.name}`, scraped);
    if (response?.status === 500) throw new Finding(`${node.name} answered /metrics with ${response.text}`);
    if (response?.status === 200) tally.add('scrapes');
  }
}
