import { describe, expect, it } from 'vitest';
import type { BackupResult } from '../../../src/lib/ports/disk.ts';
import { parseBackupMessage } from '../../../src/node/messages/backup-messages.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { SLOW } from '../../support/long.ts';
import { client, Nodes } from '../test-nodes.ts';

/** Three nodes with disks, whose backups finish when the test completes them, and a client of n1. */
function setUp() {
  const nodes = new Nodes();
  const running: ((made: BackupResult) => void)[] = [];
  for (const name of ['n1', 'n2', 'n3'])
    nodes.add(
      name,
      { keyspaces: [{ ...EVENTUAL, durability: 'sync' }] },
      { backups: { make: (_, done) => void running.push(done), setAside() {} } },
    );
  nodes.advance(100);
  nodes.linkAll();
  nodes.advance(3_000);
  const session = client(nodes.nodes.get('n1')!);
  const replyAfter = (ms: number): string => {
    nodes.advance(ms);
    return session.output();
  };
  return { nodes, running, execute: session.execute, replyAfter };
}

describe('COTERIE BACKUP for another node', () => {
  it('waits as long as the backup takes, and runs it once although its outcome is lost', SLOW, () => {
    const { nodes, running, execute, replyAfter } = setUp();
    execute('COTERIE BACKUP monday NODE n2');
    expect(replyAfter(35_000)).toBe('');
    nodes.lost = ({ from }) => from === 'n2';
    running[0]!({ path: '/b' });
    expect(replyAfter(100)).toBe('');
    nodes.lost = () => false;
    expect(replyAfter(1_100)).toBe('$2\r\n/b\r\n');
    expect(running).toHaveLength(1);
  });

  it('fails when that node dies', () => {
    const { nodes, execute, replyAfter } = setUp();
    execute('COTERIE BACKUP monday NODE n2');
    nodes.advance(100);
    nodes.kill('n2');
    expect(replyAfter(31_000)).toMatch(/^-INDETERMINATE n2 did not answer in /);
    execute('COTERIE BACKUP monday NODE n2');
    expect(replyAfter(20)).toBe('-UNAVAILABLE cannot forward the backup: n2 cannot be reached\r\n');
  });

  it('is refused for a non-member', () => {
    const { running, execute, replyAfter } = setUp();
    execute('COTERIE BACKUP monday NODE n9');
    expect(replyAfter(20)).toBe('-ERR no member of the cluster has this name\r\n');
    expect(running).toEqual([]);
  });

  it('accepts no name from the bus that could mean another directory', () => {
    expect(parseBackupMessage({ type: 'request', id: 1, name: '../x' })).toBeUndefined();
  });
});
