import { describe, expect, it } from 'vitest';
import { CallerPermissions } from '../../../src/engine-host/caller-permissions.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { LinkedNodes } from '../linked-nodes.ts';

const ANN = 'ACL SETUSER ann on >secret ~ann:* &ann:* +@all';
const NO_KEY = '-NOPERM No permissions to access a key';

/** An administrator at n1, and Ann at n2. */
function withAnn(count = 3) {
  const nodes = new LinkedNodes({}, undefined, count);
  const admin = nodes.client('n1');
  expect(admin.call(ANN)).toBe('+OK');
  return { nodes, admin, ann: nodes.client('n2', 'AUTH ann secret') };
}

describe('A user', () => {
  it('is known to all nodes when ACL SETUSER replies', () => {
    const { nodes } = withAnn();
    for (const node of nodes.nodes.values()) expect(node.users.get('ann')).toBeDefined();
    const ann = nodes.client('n3', 'HELLO 2 AUTH ann secret');
    expect(['ACL WHOAMI', 'SET ann:1 x', 'GET bob:1'].map(line => ann.call(line))).toEqual(['$3 ann', '+OK', NO_KEY]);
  });

  it('may use only its databases', () => {
    const { admin, ann } = withAnn();
    admin.call('ACL SETUSER ann db=3,1 "(~public:* +get db=0)"');
    const denied = (db: string) => `-NOPERM User ann has no permissions to access database ${db}`;
    expect(['PING', 'GET public:1', 'DBSIZE', 'SELECT 2', 'FLUSHALL'].map(line => ann.call(line))).toEqual([
      '+PONG',
      '$-1',
      "-NOPERM User ann has no permissions to run the 'dbsize' command",
      denied('2'),
      denied('*'),
    ]);
    expect(ann.call('SET ann:1 x')).toMatch(/^-NOPERM/);
    expect(['SELECT 3', 'SET ann:1 x', 'GET public:1'].map(line => ann.call(line))).toEqual(['+OK', '+OK', NO_KEY]);
    expect(ann.call(`EVAL "return redis.call('GET', 'public:1')" 0`)).toMatch(/^-ERR ACL failure in script: /);
    expect(admin.call('ACL LIST')).toContain('&ann:* db=1,3 +@all (~public:* resetchannels db=0 -@all +get)');
    expect(admin.call('ACL GETUSER ann')).toContain('$9 databases $3 1,3');
    expect(admin.call('ACL SETUSER ann db=256')).toMatch(/A database has a number from 0 to 255$/);
  });

  it.each([
    'GEORADIUS ann:g 1 1 1 km STORE ann:d STORE bob:x',
    'GEORADIUSBYMEMBER ann:g m 1 km STOREDIST ann:d STOREDIST bob:x',
    'XREADGROUP COUNT 1 GROUP g STREAMS STREAMS bob:x >',
    'HSET coterie:unconfirmed note push',
  ])('reaches no key of others by %s', line => {
    const { admin, ann } = withAnn();
    admin.call('ACL SETUSER ann ~STREAMS* ~c*');
    expect([ann.call('SELECT 3'), ann.call(line)]).toEqual(['+OK', NO_KEY]);
  });

  it('needs a permission to see the values in COTERIE CONFLICTS, and to bootstrap a group', () => {
    const { admin, ann } = withAnn();
    admin.call('ACL SETUSER ann %W~drop:* -@admin');
    expect(ann.call('COTERIE CONFLICTS drop:1')).toBe(NO_KEY);
    expect(ann.call('COTERIE GROUPS BOOTSTRAP 3 FORCE')).toMatch(/^-NOPERM/);
  });

  it('shows in CLIENT LIST, and CLIENT KILL finds it at any node', () => {
    const { admin, ann } = withAnn();
    expect(admin.call('CLIENT LIST')).toContain(' user=ann ');
    expect(admin.call('CLIENT KILL USER ann')).toBe(':1');
    expect(ann.isConnected).toBe(false);
  });

  it('has no password in SLOWLOG', () => {
    const admin = new LinkedNodes().client('n1', 'CONFIG SET slowlog-log-slower-than 0', ANN);
    expect(admin.call('SLOWLOG GET')).toMatch(/SETUSER \$10 \(redacted\)/);
    expect(admin.call('SLOWLOG GET')).not.toContain('secret');
  });

  it('is refused above the limits', SLOW, () => {
    const admin = new LinkedNodes().client('n1');
    const patterns = (count: number) => Array.from({ length: count }, (_, i) => `~${i}${'x'.repeat(1_000)}`).join(' ');
    expect(admin.call(`ACL SETUSER big ${patterns(17)}`)).toBe('-ERR The rules of a user have at most 16384 bytes');
    expect(admin.call(`ACL SETUSER ${'x'.repeat(257)}`)).toBe('-ERR A username has 1 to 256 bytes');
    const replies = Array.from({ length: 262 }, (_, i) => admin.call(`ACL SETUSER u${i} ${patterns(16)}`));
    expect(replies.at(250)).toBe('+OK');
    expect(replies.at(-1)).toMatch(/^-ERR the users that ACL SETUSER has changed have at most/);
    expect(admin.call('ACL DELUSER u1')).toBe(':1');
  });
});

describe('A permission that is revoked at another node', () => {
  it('is denied to the next command', () => {
    const { admin, ann } = withAnn();
    admin.call('ACL SETUSER ann resetkeys');
    expect(ann.call('GET ann:1')).toBe(NO_KEY);
  });

  it.each([0, 3])('is denied to the commands that MULTI has queued in database %d', db => {
    const { admin, ann } = withAnn();
    for (const line of [`SELECT ${db}`, 'MULTI', 'SET ann:1 x', 'INCR ann:2']) ann.call(line);
    admin.call('ACL SETUSER ann -set');
    expect(ann.call('EXEC')).toMatch(/^\*2 -NOPERM ACLs rules changed .* execute the command or subcommand :1$/);
    expect(ann.call('EXISTS ann:1')).toBe(':0');
  });

  it('unblocks a blocked client, and nothing is popped', () => {
    const { nodes, admin, ann } = withAnn();
    for (const line of ['SELECT 3', 'BLPOP ann:jobs 0']) ann.call(line);
    admin.call('ACL SETUSER ann resetkeys');
    expect(ann.received()).toBe(NO_KEY);
    for (const line of ['SELECT 3', 'RPUSH ann:jobs 1']) admin.call(line);
    nodes.advance(200);
    expect(admin.call('LLEN ann:jobs')).toBe(':1');
  });

  it('disconnects the subscribers of the channel, and no others', () => {
    const { nodes, admin, ann } = withAnn();
    ann.call('SUBSCRIBE ann:news');
    const other = nodes.client('n3', 'AUTH ann secret', 'SUBSCRIBE ann:mail');
    admin.call('ACL SETUSER ann resetchannels &ann:mail');
    expect([ann.isConnected, other.isConnected]).toEqual([false, true]);
  });

  it('disconnects the clients of a deleted user, its own after the reply', () => {
    const { nodes, ann } = withAnn();
    const other = nodes.client('n3', 'AUTH ann secret');
    expect(ann.call('ACL DELUSER ann')).toBe(':1');
    expect([ann.isConnected, other.isConnected]).toEqual([false, false]);
  });

  it('leaves the clients connected whose password it was', () => {
    const { nodes, admin, ann } = withAnn();
    nodes.advance(100);
    admin.call('ACL SETUSER ann resetpass >other');
    expect(admin.call('CONFIG SET requirepass x')).toBe('+OK');
    expect([ann.call('PING'), admin.call('PING')]).toEqual(['+PONG', '+PONG']);
    expect(nodes.client('n3').call('PING')).toMatch(/^-NOAUTH/);
  });
});

describe('A script', () => {
  /** Through a node without a voter, too. */
  function written(): readonly string[] {
    const { nodes, admin } = withAnn(5);
    for (const name of nodes.nodes.keys())
      nodes.client(name, 'AUTH ann secret', 'SELECT 3', `EVAL "redis.call('INCR', 'ann:n') redis.call('INCR', 'n')" 0`);
    admin.call('SELECT 3');
    return [admin.call('MGET ann:n n')];
  }

  it('has the permissions of its client on all replicas', () => {
    expect(written()).toEqual(['*2 $1 5 $-1']);
  });

  it('writes what it may not if the replicas check nothing (planted)', () => {
    plant(CallerPermissions.prototype, 'begin', { value: () => {} });
    expect(written()).toEqual(['*2 $1 5 $1 5']);
  });
});

describe('ACL LOG', () => {
  it("lists its node's denials, groups equal ones, and INFO counts them", () => {
    const { nodes, ann } = withAnn();
    for (const line of ['GET a', 'GET a', 'AUTH ann wrong', 'MULTI', 'PUBLISH c x', 'DISCARD']) ann.call(line);
    const log = nodes.nodes.get('n2')!.users.log.entries;
    expect(log.map(({ count, reason, context, object }) => [count, reason, context, object].join())).toEqual([
      '1,channel,multi,c',
      '1,auth,toplevel,AUTH',
      '2,key,toplevel,a',
    ]);
    expect(ann.call('ACL LOG 1')).toMatch(
      /^\*1 \*20 \$5 count :1 .* username \$3 ann .* addr=c:\d+ .* user=ann .* entry-id :\d+ \$17 timestamp-created :1\d{12} /,
    );
    expect(ann.call('INFO stats')).toMatch(/denied_auth:1 acl_access_denied_cmd:0 acl_access_denied_key:2 /);
  });

  it("lists a script's denial once", () => {
    const { nodes, ann } = withAnn();
    for (const line of ['SELECT 3', `EVAL "redis.call('SET', 'a', 1)" 0`]) ann.call(line);
    const entries = [...nodes.nodes.values()].flatMap(({ users }) => users.log.entries);
    expect(entries).toMatchObject([{ count: 1, reason: 'key', context: 'lua', object: 'a', username: 'ann' }]);
  });

  it('keeps the last 128', () => {
    const { ann } = withAnn();
    for (let i = 0; i < 200; i++) ann.call(`GET ${i}`);
    expect(ann.call('ACL LOG 1000')).toMatch(/^\*128 /);
  });
});

describe('A change of users', () => {
  it.each([[[]], [['ACL SETUSER ann ~more:*']], [['ACL DELUSER ann', 'ACL SETUSER ann on >other ~* +@all']]])(
    'reaches a node that was down, which then drops the clients that it should not have admitted, also after %j',
    laterChanges => {
      const { nodes, admin } = withAnn();
      admin.call('ACL SETUSER ann >other');
      nodes.disconnect('n2');
      expect(admin.call('ACL SETUSER ann <secret')).toBe('+OK');
      nodes.advance(100);
      const clients = ['other', 'secret'].map(password => nodes.client('n2', `AUTH ann ${password}`));
      nodes.advance(100);
      for (const line of laterChanges) admin.call(line);
      nodes.advance(100);
      nodes.connect('n2');
      nodes.advance(100);
      expect(clients.map(({ isConnected }) => isConnected)).toEqual([true, false]);
    },
  );

  it('keeps the client that changes its own password, however its node is stalled meanwhile', () => {
    const nodes = new LinkedNodes({ password: 'old' });
    const admin = nodes.client('n1', 'AUTH old');
    let readings = 0;
    nodes.onWallClock = () => {
      nodes.nowMs += 10 * ++readings;
    };
    admin.call('CONFIG SET requirepass new');
    nodes.onWallClock = undefined;
    expect(admin.isConnected).toBe(true);
  });

  it('is not made by a tool that sets requirepass to what CONFIG GET has shown', () => {
    const nodes = new LinkedNodes({ password: 'main' });
    expect(nodes.client('n1', 'AUTH main').call('CONFIG SET requirepass ""')).toMatch(/ACL SETUSER default nopass$/);
    expect(nodes.client('n2').call('GET a')).toMatch(/^-NOAUTH/);
  });

  it('that is refused leaves the other settings of its CONFIG SET as they were', () => {
    const nodes = new LinkedNodes();
    nodes.disconnect('n1');
    const admin = nodes.client('n1');
    expect(admin.call('CONFIG SET slowlog-max-len 5 requirepass x')).toContain('needs a majority');
    expect(admin.call('CONFIG GET slowlog-max-len')).toMatch(/128$/);
  });

  it('reaches a new process before that is a member', () => {
    const nodes = new LinkedNodes();
    nodes.client('n1', 'ACL SETUSER default >secret');
    nodes.advance(100);
    const node = nodes.start('n4');
    const early = nodes.client('n4');
    expect(early.call(ANN)).toMatch(/^-CLUSTERDOWN/);
    nodes.connect('n4');
    nodes.settle();
    expect([node.cluster, early.isConnected]).toEqual([undefined, false]);
  });

  it('is refused without a majority', () => {
    const nodes = new LinkedNodes();
    nodes.disconnect('n1');
    expect(nodes.client('n1').call(ANN)).toBe(
      '-UNAVAILABLE a change of users needs a majority: 1 of 3 nodes reachable',
    );
    expect(nodes.nodes.get('n1')!.users.get('ann')).toBeUndefined();
  });

  it('is not acknowledged while a live member has not confirmed it', () => {
    const nodes = new LinkedNodes();
    nodes.lost = ({ to, bytes }) => to === 'n3' && bytes.includes('entries');
    expect(nodes.client('n1').call(ANN)).toMatch(/^-INDETERMINATE .* n3 did not confirm it in time/);
  });
});

describe('The aclfile', () => {
  const FILE = '# Who may do what\r\n\r\nuser ann on >secret ~ann:*\t+@all\r\nuser bob on >Zoë +ping\r\n';
  const names = (nodes: LinkedNodes) =>
    [...nodes.nodes.values()].map(({ users }) =>
      users
        .all()
        .map(({ name }) => name)
        .join(),
    );

  it('has the users with which a node begins, and `password` is that of the default user', () => {
    const nodes = new LinkedNodes({ password: 'main' }, `${FILE}user default on nopass +ping`);
    const client = nodes.client('n1');
    const lines = ['PING', 'AUTH bob Zoë', 'PING', 'AUTH main', 'GET a'];
    expect(lines.map(line => client.call(line).split(' ')[0])).toEqual(['-NOAUTH', '+OK', '+PONG', '+OK', '-NOPERM']);
  });

  it('is read again by all nodes, also one that is down, and earlier changes are discarded', () => {
    const nodes = new LinkedNodes({}, FILE);
    const admin = nodes.client('n1', 'ACL SETUSER eve', 'ACL DELUSER bob');
    const ann = nodes.client('n2', 'AUTH ann secret');
    for (const file of nodes.files.values()) file.text = 'user bob\nuser cid';
    nodes.disconnect('n3');
    expect(admin.call('ACL LOAD')).toBe('+OK');
    expect(ann.isConnected).toBe(false);
    expect(names(nodes)).toEqual(['bob,cid,default', 'bob,cid,default', 'ann,default,eve']);
    admin.call('ACL DELUSER cid');
    nodes.connect('n3');
    nodes.advance(100);
    expect(names(nodes)).toEqual(['bob,default', 'bob,default', 'bob,default']);
  });

  it.each([
    ['user ann on +foo', '-ERR n2 cannot read /etc/users.acl: line 1: +foo: Unknown command or category name in ACL'],
    [
      '\nuser ann secret',
      '-ERR n2 cannot read /etc/users.acl: line 2: word 3 (not shown, since it may hold a password): Syntax error',
    ],
    ['ann on', '-ERR n2 cannot read /etc/users.acl: line 1 should start with user keyword'],
    ['user a\nuser a', "-ERR n2 cannot read /etc/users.acl: line 2: Duplicate user 'a' found"],
    ['user other', '-ERR the nodes have different users in their aclfile'],
  ])('is loaded nowhere if one node has %j', (text, error) => {
    const nodes = new LinkedNodes({}, FILE);
    for (const [name, file] of nodes.files) file.text = name === 'n2' ? text : '';
    expect(nodes.client('n1').call('ACL LOAD').slice(0, error.length)).toBe(error);
    expect(new Set(names(nodes))).toEqual(new Set(['ann,bob,default']));
  });

  it('is written by all nodes, so that ACL LOAD changes nothing', () => {
    const nodes = new LinkedNodes({}, FILE);
    const admin = nodes.client('n1', 'ACL SETUSER eve on sanitize-payload %RW~* %R~x +select|3 db=3 (+get ~a)');
    const before = admin.call('ACL LIST');
    expect([admin.call('ACL SAVE'), admin.call('ACL LOAD')]).toEqual(['+OK', '+OK']);
    expect(nodes.client('n3').call('ACL LIST')).toBe(before);
    expect(nodes.files.get('n2')!.text).toContain(
      'user eve on sanitize-payload %RW~* %R~x resetchannels db=3 -@all +select|3 (~a',
    );
  });

  it('is not reported as saved while a node is down, and that node warns of its old file', () => {
    const nodes = new LinkedNodes({}, FILE);
    const admin = nodes.client('n1', 'ACL DELUSER bob');
    nodes.disconnect('n3');
    expect(admin.call('ACL SAVE')).toMatch(/^-INDETERMINATE 2 of 3 nodes have written their aclfile/);
    admin.call('ACL LOAD');
    const warnings = () => nodes.logged.filter(line => line.includes('the aclfile differs'));
    expect(warnings()).toHaveLength(0);
    nodes.connect('n3');
    nodes.advance(100);
    expect(warnings()).toHaveLength(1);
  });

  it('keeps the clients of a node that learns late of ACL LOAD, in several messages', SLOW, () => {
    const users = Array.from({ length: 300 }, (_, i) => `u${i}`);
    const nodes = new LinkedNodes({}, users.map(name => `user ${name} on >p +@all`).join('\n'));
    const admin = nodes.client('n1', ...users.map(name => `ACL SETUSER ${name} -keys`));
    const client = nodes.client('n3', 'AUTH u0 p');
    nodes.disconnect('n3');
    expect(admin.call('ACL LOAD')).toBe('+OK');
    nodes.connect('n3');
    nodes.advance(500);
    expect(client.isConnected).toBe(true);
  });

  it('does not bring a deleted user back when many others have been deleted since', SLOW, () => {
    const nodes = new LinkedNodes({}, FILE);
    nodes.client('n1', 'ACL DELUSER bob');
    const others = new Map(Array.from({ length: 10_000 }, (_, i) => [`t${i}`, undefined]));
    nodes.nodes.get('n1')!.users.change(others, () => {});
    nodes.advance(500);
    nodes.stop('n3');
    nodes.start('n3');
    nodes.connect('n3');
    nodes.advance(1_000);
    expect(new Set(names(nodes))).toEqual(new Set(['ann,default']));
  });

  it('is named in the error if none is configured', () => {
    expect(new LinkedNodes().client('n1').call('ACL LOAD')).toMatch(/^-ERR n\d is not configured to use an ACL file/);
  });
});
