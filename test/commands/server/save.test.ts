import { describe, expect, it, vi } from 'vitest';
import type { ServerDisk } from '../../../src/commands/ports/storage.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { type Client, newClient } from '../../node/linked-nodes.ts';

/** A disk whose saves finish when the test completes them. */
class FakeDisk implements ServerDisk {
  lastFlushWallMs = 1_760_000_012_999;
  refusal: string | undefined;
  pendingChanges = 0;
  isSaving = false;
  lastSave: 'ok' | 'err' = 'ok';
  savingForMs: number | undefined;
  lastSaveMs: number | undefined;
  saved = 0;
  error: string | undefined;

  save(done: (error: string | undefined) => void): void {
    this.saved++;
    done(this.error);
  }

  saveInBackground(): void {
    this.isSaving = true;
  }
}

function clientWithDisk(): { client: Client; disk: FakeDisk } {
  const client = newClient();
  const disk = new FakeDisk();
  Object.assign(client.server, { disk });
  return { client, disk };
}

const NO_DISK = '-ERR this node keeps everything in memory: it has no data-dir\r\n';
const IN_PROGRESS = '-ERR Background save already in progress\r\n';

describe('SAVE', () => {
  it('replies when everything is durable, in the connection’s reply order', () => {
    const { client, disk } = clientWithDisk();
    const save = vi.spyOn(disk, 'save').mockReturnValue();
    client.send('SAVE');
    expect(client.received()).toBe('');
    save.mock.lastCall![0](undefined);
    expect(client.received()).toBe('+OK');
    expect(save).toHaveBeenCalledOnce();
  });

  it('gives the reason if it fails', () => {
    const { client, disk } = clientWithDisk();
    disk.error = 'MISCONF Errors writing to the data directory: No space left on device';
    expect(client.run('SAVE')).toBe(`-${disk.error}\r\n`);
  });

  it('is refused during a BGSAVE', () => {
    const { client, disk } = clientWithDisk();
    disk.isSaving = true;
    expect(client.run('SAVE')).toBe(IN_PROGRESS);
    expect(disk.saved).toBe(0);
  });

  it('takes no arguments', () => {
    expect(newClient().run('SAVE', 'x')).toBe("-ERR wrong number of arguments for 'save' command\r\n");
  });
});

describe('BGSAVE', () => {
  it.each([[[]], [['SCHEDULE']], [['schedule']]])('%j starts a save, and is refused while one is running', words => {
    const { client, disk } = clientWithDisk();
    expect(client.run('BGSAVE', ...words)).toBe('+Background saving started\r\n');
    expect(client.run('BGSAVE', ...words)).toBe(IN_PROGRESS);
    disk.isSaving = false;
    expect(client.run('BGSAVE', ...words)).toBe('+Background saving started\r\n');
  });

  it.each([[['NOW']], [['SCHEDULE', 'x']]])('refuses %j', words => {
    expect(clientWithDisk().client.run('BGSAVE', ...words)).toBe('-ERR syntax error\r\n');
  });
});

describe('LASTSAVE', () => {
  it('is the time of the last flush, or without a disk the start time', () => {
    const { client } = clientWithDisk();
    expect(client.run('LASTSAVE')).toBe(':1760000012\r\n');
    expect(newClient().run('LASTSAVE')).toBe(':1800000000\r\n');
  });
});

describe('a node without a data-dir', () => {
  it.each([['SAVE'], ['BGSAVE'], ['COTERIE', 'BACKUP', 'monday']])('refuses %s %s %s', (...words) => {
    expect(newClient().run(...words.filter(word => word !== undefined))).toBe(NO_DISK);
  });

  it('does not claim in INFO that nothing has changed since the last save', () => {
    const text = newClient().run('INFO', 'persistence');
    expect(text).not.toContain('rdb_changes_since_last_save');
    expect(text).toContain('\r\nrdb_bgsave_in_progress:0\r\nrdb_last_save_time:1800000000\r\n');
    expect(text).toContain('aof_enabled:0');
  });
});

it('a loading node refuses to save, and reports its last save time', () => {
  const { client } = clientWithDisk();
  client.server.isLoading = () => true;
  for (const words of [['SAVE'], ['BGSAVE'], ['COTERIE', 'BACKUP', 'monday']]) {
    expect(client.run(...words)).toBe('-LOADING Redis is loading the dataset in memory\r\n');
  }
  expect(client.run('LASTSAVE')).toBe(':1760000012\r\n');
});

it('INFO shows how many changes are not on disk yet, and the result of the last save', () => {
  const { client, disk } = clientWithDisk();
  Object.assign(disk, { pendingChanges: 7, isSaving: true, savingForMs: 3_900, lastSave: 'err' });
  const text = client.run('INFO', 'persistence');
  for (const line of [
    ...['rdb_changes_since_last_save:7', 'rdb_bgsave_in_progress:1', 'rdb_last_save_time:1760000012'],
    ...['rdb_last_bgsave_time_sec:-1', 'rdb_current_bgsave_time_sec:3'],
    ...['rdb_last_bgsave_status:err', 'aof_enabled:1', 'aof_last_write_status:ok'],
  ]) {
    expect(text).toContain(`\r\n${line}\r\n`);
  }
});

it('INFO and COTERIE KEYSPACES show the durability of each keyspace', () => {
  const client = newClient({ keyspaces: [{ ...EVENTUAL, durability: 'sync' }] });
  expect(client.run('INFO', 'coterie')).toContain(',durability=sync,');
  expect(client.run('COTERIE', 'KEYSPACES')).toContain('$10\r\ndurability\r\n$4\r\nsync\r\n');
});

describe('COTERIE BACKUP', () => {
  it('replies with the path of the backup, in the connection’s reply order', () => {
    const { client } = clientWithDisk();
    const backup = vi.spyOn(client.server, 'backup').mockReturnValue();
    client.sendTogether(['COTERIE BACKUP monday-2026.01', 'PING']);
    expect(client.received()).toBe('');
    backup.mock.lastCall![1]({ path: '/backups/monday/n1' });
    expect(client.received()).toBe('$18 /backups/monday/n1 +PONG');
    expect(backup.mock.calls.map(([name]) => name)).toEqual(['monday-2026.01']);
  });

  it.each(['NODE', 'HOST n2', 'NODE n2 n3'])('refuses the options %s', options => {
    const { client } = clientWithDisk();
    expect(client.run('COTERIE', 'BACKUP', 'monday', ...options.split(' '))).toBe('-ERR syntax error\r\n');
  });

  it('gives the reason if it fails', () => {
    const { client } = clientWithDisk();
    client.server.backup = (_, done) => done({ error: 'ERR a backup is in progress' });
    expect(client.run('COTERIE', 'BACKUP', 'monday')).toBe('-ERR a backup is in progress\r\n');
  });

  it.each(['', '.', '..', '../x', 'a/b', '/etc', '-x', '.hidden', 'a\0b', 'a\nb', 'ä', 'x'.repeat(65)])(
    'refuses the name %j, which could mean another directory',
    name => {
      const { client } = clientWithDisk();
      const backup = vi.spyOn(client.server, 'backup');
      expect(client.run('COTERIE', 'BACKUP', name)).toMatch(
        /^-ERR invalid backup name: expected 1 to 64 letters, .*\r\n$/,
      );
      expect(backup).not.toHaveBeenCalled();
    },
  );
});
