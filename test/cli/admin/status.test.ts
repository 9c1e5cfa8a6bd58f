import { createServer, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { coterie, failure } from '../coterie-process.ts';
import { array, FakeCluster, fields } from '../fake-cluster.ts';

/** Starts a server that replies to every chunk with the result of `answer`. @returns its port. */
function serve(answer: (request: string, socket: Socket) => void): Promise<string> {
  const server = createServer(socket => {
    socket.on('error', () => {});
    socket.on('data', chunk => answer(String(chunk), socket));
  });
  onTestFinished(() => void server.close());
  return new Promise(resolve => {
    server.listen(0, '127.0.0.1', () => resolve(String((server.address() as { port: number }).port)));
  });
}

const bulk = (text: string) => `$${text.length}\r\n${text}\r\n`;
const NODES = array([
  array(['name', 'n1', 'status', 'alive', 'slots', '16384', 'version', '0.3.0'].map(bulk)),
  array(['name', 'n3', 'status', 'left'].map(bulk)),
  array([...['name', 'n2', 'status', 'dead', 'slots'].map(bulk), ':5461\r\n']),
]);

it('prints the reply to COTERIE NODES as a table', async () => {
  const port = await serve((_, socket) => socket.write(NODES));
  const { status, stdout, stderr } = await coterie(['status', '-p', port]);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  expect(stdout.split('\n').map(line => line.split(/\s+/))).toEqual([
    ['name', 'status', 'ring', 'client', 'bus', 'zone', 'weight', 'refilling', 'slots-first', 'slots', 'version'],
    ['n1', 'alive', '-', '-', '-', '-', '-', '-', '-', '16384', '0.3.0'],
    ['n3', 'stopped', '-', '-', '-', '-', '-', '-', '-', '-', '-'],
    ['n2', 'dead', '-', '-', '-', '-', '-', '-', '-', '5461', '-'],
    [''],
  ]);
});

it('lists below the table which nodes still have data to merge or hand off, with an estimated time', async () => {
  const entry = (name: string, ...fields: string[]) => array(['name', name, ...fields].map(bulk));
  const moving = (left: string) => ['slots-to-merge', left, 'slots-to-merge-of', '40'];
  const nodes = array([
    entry('n1', ...moving('10'), 'seconds-left', '7'),
    entry('n2', ...moving('40'), 'slots-to-hand-over', '3'),
    entry('n3', ...moving('0'), 'slots-to-hand-over', '3'),
    entry('n4'),
  ]);
  const port = await serve((_, socket) => socket.write(nodes));
  const { stdout } = await coterie(['status', '-p', port]);
  expect(stdout.split('\n').slice(5)).toEqual([
    'n1 has merged 30 of 40 slots that it will own, about 7 s left',
    'n2 has merged 0 of 40 slots that it will own, time left unknown, and has 3 slots to hand over',
    'n3 has 3 slots to hand over',
    '',
  ]);
});

it.each([
  ['member', 'no', 0, ''],
  ['member', 'yes', 1, 'is not ready: it does not have all its data yet'],
  ['leaving', 'no', 1, 'is not ready: it is not a member of a cluster'],
  ['none', 'no', 1, 'is not ready: it is not a member of a cluster'],
])('with --ready the status of a node that is %s, rebuilding %s, is %i', async (ring, refilling, expected, reason) => {
  const entry = (...fields: string[]) => array(fields.map(bulk));
  const other = entry('name', 'n1', 'myself', 'no', 'ring', 'member', 'refilling', refilling === 'no' ? 'yes' : 'no');
  const asked = entry('name', 'n2', 'myself', 'yes', 'ring', ring, 'refilling', refilling);
  const port = await serve((_, socket) => socket.write(array([other, asked])));
  const { status, stderr } = await coterie(['status', '-p', port, '--ready']);
  expect(status).toBe(expected);
  expect(stderr).toContain(reason);
});

it.for([
  ['vacancy', 'database 3/1 is short of voters'],
  ['lagging', 'it is catching up in database 3/1'],
  ['indexing', 'it is rebuilding the search indexes of database 3/1'],
] as const)('with --ready waits for a shard that reports %s', async ([field, reason]) => {
  const node = fields({ name: 'n1', myself: 'yes', status: 'alive', ring: 'member', refilling: 'no' });
  const group = array([...['db', '3', 'shard', '1', field, 'yes', 'members'].map(bulk), array([])]);
  const fake = await FakeCluster.start();
  fake.nodes = [node];
  fake.answer = ([, subcommand]) => (subcommand === 'GROUPS' ? array([group]) : undefined);
  expect(await coterie(['status', '-p', fake.port, '--ready'])).toMatchObject(failure(reason));
});

it.for([
  ['--ready', 'short-of-voters', 'the placement group is short of voters'],
  ['--members=1', 'no-leader', 'COTERIE GROUPS BOOTSTRAP PLACEMENT'],
] as const)('with %s fails if the placement group reports %s', async ([flag, placement, reason]) => {
  const fake = await FakeCluster.start();
  fake.nodes = [fields({ name: 'n1', myself: 'yes', status: 'alive', ring: 'member', refilling: 'no', placement })];
  expect(await coterie(['status', '-p', fake.port, flag])).toMatchObject(failure(reason));
});

describe('with another region that is away', () => {
  const member = { ring: 'member', refilling: 'no' };
  const away = { ...member, status: 'dead', region: 'us', reachable: 'no', tombstones: '7', 'tombstone-bytes': '560' };

  /** @param failing the databases whose reads fail. */
  async function ready(neighbour: 'alive' | 'dead', failing: readonly string[]) {
    const fake = await FakeCluster.start();
    fake.nodes = [
      fields({ name: 'n1', ...member, status: 'alive', region: 'eu', myself: 'yes' }),
      fields({ name: 'n2', ...member, status: neighbour, region: 'eu' }),
      fields({ name: 'n3', ...away, 'lag-ms': '61500', hints: '10' }),
      fields({ name: 'n4', ...away, 'lag-ms': '60000', hints: '20' }),
    ];
    fake.keyspaces = ['quorum', 'local-quorum'].map((read, db) => fields({ db: `${db}`, name: read, read }));
    let db = '';
    fake.answer = ([command, argument]) => {
      if (command === 'SELECT') db = argument!;
      return command === 'EXISTS' && failing.includes(db) ? '-UNAVAILABLE too few replicas\r\n' : undefined;
    };
    return coterie(['status', '-p', fake.port, '--ready']);
  }

  it('is ready, and prints the region last and a table of the other regions', async () => {
    const { status, stdout } = await ready('alive', ['0']);
    expect(status).toBe(0);
    const lines = stdout.split('\n');
    expect(lines.slice(0, 5).map(line => line.split(/ +/)[11])).toEqual(['region', 'eu', 'eu', 'us', 'us']);
    expect(lines.slice(6)).toEqual([
      'region  status  reachable  round-trip-ms  lag-seconds  hints  tombstones  tombstone-bytes',
      'us      away    0/2        -                     61.5     30           7              560',
      '',
    ]);
  });

  it('judges a node that is down in its own region by the keyspaces with local reads', async () => {
    const [served, failed] = await Promise.all([ready('dead', ['0']), ready('dead', ['0', '1'])]);
    expect([served.status, failed.status]).toEqual([0, 1]);
    expect(failed.stderr).toContain('keyspace local-quorum fails 256 of 256 reads');
  });
});

it('does not call the members healthy while a keyspace is unavailable, as after the loss of two disks', async () => {
  const fake = await FakeCluster.start();
  fake.nodes = [fields({ name: 'n1', ring: 'member', refilling: 'no', status: 'alive', myself: 'yes' })];
  fake.keyspaces = [fields({ db: '3', name: 'strong', policy: 'strong' })];
  fake.answer = ([command]) => (command === 'EXISTS' ? '-UNAVAILABLE no leader\r\n' : undefined);
  for (const option of ['--members=1', '--can-shrink-to=n1']) {
    const { status, stderr } = await coterie(['status', '-p', fake.port, option]);
    expect(status).toBe(1);
    expect(stderr).toContain('keyspace strong fails 256 of 256 reads');
  }
});

it('asks the default port beside a Kubernetes service called coterie, which sets COTERIE_PORT to something else', async () => {
  const { status, stderr } = await coterie(['status', '-h', 'localhost.invalid'], {
    COTERIE_PORT: 'tcp://10.0.0.1:6379',
  });
  expect(status).toBe(1);
  expect(stderr).toMatch(/^coterie: localhost\.invalid:6379 does not respond as a Coterie node/);
});

it('authenticates with the password from the flag, or else from the environment', async () => {
  const requests: string[] = [];
  const port = await serve((request, socket) => {
    requests.push(request);
    socket.write(`+OK\r\n${NODES}`);
  });
  expect((await coterie(['status', '-p', port, '-a', 'flag'], { COTERIE_PASSWORD: 'env' })).status).toBe(0);
  expect((await coterie(['status'], { COTERIE_PORT: port, COTERIE_PASSWORD: 'env' })).status).toBe(0);
  expect(requests.map(request => /AUTH\r\n\$\d+\r\n(\w+)/.exec(request)?.[1])).toEqual(['flag', 'flag', 'env', 'env']);
});

it.each([
  ['-NOAUTH Authentication required.\r\n', 'NOAUTH Authentication required.'],
  ['+PONG\r\n', 'the reply to COTERIE NODES is not a list'],
  ['*1\r\n:1\r\n', 'the reply to COTERIE NODES is not a list of nodes'],
  ['HTTP/1.1 400 Bad Request\r\n\r\n', 'Protocol error'],
])('a reply of %j is one line and status 1', async (answer, message) => {
  const port = await serve((_, socket) => socket.write(answer));
  const { status, stdout, stderr } = await coterie(['status', '-p', port]);
  expect({ status, stdout }).toEqual({ status: 1, stdout: '' });
  expect(stderr).toMatch(/^coterie: 127\.0\.0\.1:\d+ does not respond as a Coterie node: .*\n$/);
  expect(stderr).toContain(message);
});

it('a node that disconnects, or is not running, is one line and status 1', async () => {
  const port = await serve((_, socket) => socket.destroy());
  const closed = await coterie(['status', '-p', port]);
  expect(closed.status).toBe(1);
  expect(closed.stderr).toMatch(/^coterie: .*\n$/);
  const absent = await coterie(['status', '-p', '1']);
  expect(absent.status).toBe(1);
  expect(absent.stderr).toMatch(/^coterie: 127\.0\.0\.1:1 does not respond as a Coterie node: .*ECONNREFUSED.*\n$/);
});
