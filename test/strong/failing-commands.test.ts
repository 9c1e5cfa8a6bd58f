import { describe, expect, it } from 'vitest';
import { RegisteredCommand } from '../../src/commands/core/registered-command.ts';
import { WatchedNodes } from '../node/console/watched-nodes.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { groupSeenBy } from './strong-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];
const INTERNAL_ERROR = '-ERR internal error: the command has failed, and the log of the node has the details';

/** Every command on the key `bad` throws when it has done its work, as often as `mayThrow` says. */
function nodesWithBug(mayThrow = () => true): WatchedNodes {
  for (const name of ['run', 'runOnReplica'] as const) {
    const run = RegisteredCommand.prototype[name] as (context: unknown) => void;
    plant(RegisteredCommand.prototype, name, {
      value(this: RegisteredCommand, context: { readonly args: readonly Buffer[] }) {
        run.call(this, context);
        if (String(context.args[1]) === 'bad' && mayThrow()) throw new TypeError('a planted bug');
      },
    });
  }
  const nodes = new WatchedNodes();
  nodes.expectsExceptions = true;
  return nodes;
}

function stoppedNodes(nodes: WatchedNodes): readonly string[] {
  return NAMES.filter(name => /stopped_keyspaces:db3=\d+/.test(nodes.reply(name, 0, 'INFO coterie')));
}

describe('A read that throws', () => {
  it.each([0, 2, 3])('has an error as its reply and is logged, in database %d', db => {
    const nodes = nodesWithBug();
    nodes.reply('n1', db, 'SET good value');
    expect(
      nodes.replies('n1', [
        [db, 'GET bad'],
        [db, 'GET good'],
      ]),
    ).toEqual([INTERNAL_ERROR, '$5\r\nvalue']);
    expect(nodes.logged).toContain('n1: a command has failed with an internal error: please report this line');
    expect(nodes.reply('n1', db, 'INFO coterie')).toMatch(/^internal_errors:1$/m);
    expect(nodes.failing()).toEqual([]);
  });

  it('in a read-only script leaves other scripts working', () => {
    const nodes = nodesWithBug();
    expect(nodes.reply('n1', 3, "EVAL_RO redis.call('STRLEN','bad') 0")).toBe(INTERNAL_ERROR);
    expect(nodes.reply('n1', 3, "EVAL return(redis.call('INCR','n')) 0")).toBe(':1');
    expect(stoppedNodes(nodes)).toEqual([]);
  });
});

it.each([0, 1, 2])(
  'A write to a collection of database %d that throws has an error as its reply, and no effect',
  db => {
    let throws = 1;
    const nodes = nodesWithBug(() => throws-- > 0);
    expect(nodes.reply('n1', db, 'HSET bad field value')).toBe(INTERNAL_ERROR);
    expect(nodes.reply('n1', db, 'HSET bad field value')).toBe(':1');
  },
);

describe('A log entry that throws', () => {
  it('stops only its keyspace, also after a restart, until an operator skips it', SLOW, () => {
    const nodes = nodesWithBug();
    expect(nodes.reply('n1', 3, 'RPUSH jobs a b')).toBe(':2');
    expect(nodes.reply('n1', 3, 'RPUSH bad x')).toMatch(/^-INDETERMINATE/);
    nodes.advance(5_000);
    nodes.crash(...NAMES);
    nodes.start(...NAMES);
    nodes.advance(10_000);
    const stopped = stoppedNodes(nodes);
    expect(stopped.length).toBeGreaterThanOrEqual(2);
    expect(nodes.failing()).toEqual([3]);
    expect(nodes.reply(stopped[0]!, 3, 'GET k')).toMatch(/^-UNAVAILABLE the keyspace has stopped at log entry \d+/);
    expect(nodes.logged.join('\n')).toContain(`${stopped[0]}: a log entry has failed`);
    const { headline, problems } = nodes.look().diagnosis;
    expect(headline).toBe('Database 3 is unavailable');
    expect(problems[0]!.steps.at(-1)!.command!.line).toContain('COTERIE GROUPS BOOTSTRAP 3 FORCE');

    expect(nodes.reply(stopped[0]!, 0, 'COTERIE GROUPS BOOTSTRAP 3 FORCE')).toBe('+OK');
    nodes.advance(10_000);
    expect(stoppedNodes(nodes)).toEqual([]);
    expect(groupSeenBy(nodes, 'n1').members.filter(({ isVoter }) => isVoter)).toHaveLength(3);
    nodes.crash(...NAMES);
    nodes.start(...NAMES);
    nodes.advance(10_000);
    expect(NAMES.map(name => nodes.reply(name, 3, 'RPUSH jobs c'))).toEqual([':3', ':4', ':5']);
  });

  it('on one voter alone leaves the keyspace to the others, and a restart heals that voter', SLOW, () => {
    let throws = 1;
    const nodes = nodesWithBug(() => throws-- > 0);
    nodes.reply('n1', 3, 'RPUSH bad x');
    nodes.advance(5_000);
    const [stopped, ...others] = stoppedNodes(nodes);
    expect(others).toEqual([]);
    expect(nodes.failing(stopped!)).toEqual([]);
    expect(nodes.look().diagnosis.headline).toBe(
      `Clients are served, but the log of database 3 has a failing entry on ${stopped}`,
    );
    expect(nodes.reply(stopped!, 0, 'COTERIE GROUPS BOOTSTRAP 3 FORCE')).toMatch(/^-ERR the keyspace has a leader/);
    nodes.crash(stopped!);
    nodes.start(stopped!);
    nodes.advance(10_000);
    expect(stoppedNodes(nodes)).toEqual([]);
    expect(nodes.reply(stopped!, 3, 'COTERIE EXPLAIN bad').match(/elements\r\n:1\b/g)).toHaveLength(3);
  });
});
