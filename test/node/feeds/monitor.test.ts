import { describe, expect, it } from 'vitest';
import { monitorLine } from '../../../src/node/feeds/monitors.ts';
import { parseFeedMessage } from '../../../src/node/messages/feed-messages.ts';
import { type Client, LinkedNodes } from '../linked-nodes.ts';

/** Without times and addresses. */
function linesOf(monitor: Client): readonly string[] {
  const [, ...lines] = monitor.received().split(/\+\d+\.\d{6} /);
  return lines.map(line => line.replace(/ c:\d+/, '').trim());
}

function withMonitor() {
  const nodes = new LinkedNodes();
  const monitor = nodes.client('n1');
  expect(monitor.call('MONITOR')).toBe('+OK');
  return { nodes, monitor };
}

describe('MONITOR', () => {
  it('shows the commands of all nodes from its reply on, each once', () => {
    const { nodes, monitor } = withMonitor();
    for (const name of ['n1', 'n2', 'n3']) nodes.client(name, 'SELECT 3', `SET k ${name}`);
    expect(linesOf(monitor)).toEqual(
      ['n1', 'n2', 'n3'].flatMap(name => ['[0] "SELECT" "3"', `[3] "SET" "k" "${name}"`]),
    );
  });

  it.each([0, 3])('shows a transaction in database %d when it runs', db => {
    const { nodes, monitor } = withMonitor();
    const client = nodes.client('n2', `SELECT ${db}`, 'MULTI', 'INCR n');
    expect(linesOf(monitor).slice(1)).toEqual([`[${db}] "MULTI"`]);
    client.call('EXEC');
    expect(linesOf(monitor)).toEqual([`[${db}] "INCR" "n"`, `[${db}] "EXEC"`]);
  });

  it('shows the commands of a script once, although all replicas run them', () => {
    const { nodes, monitor } = withMonitor();
    nodes.client('n2', 'SELECT 3', `EVAL "redis.call('incr', 'n')" 0`);
    expect(linesOf(monitor).slice(1)).toEqual([`[3] "EVAL" "redis.call('incr', 'n')" "0"`, '[3 lua] "incr" "n"']);
  });

  it('shows no passwords, and no commands of administrators', () => {
    const { nodes, monitor } = withMonitor();
    nodes.client('n2', 'ACL SETUSER ann on >secret +@all', 'AUTH ann secret');
    expect(linesOf(monitor)).toEqual(['[0] "AUTH" "(redacted)" "(redacted)"']);
  });

  it('resumes with a node that was down', () => {
    const { nodes, monitor } = withMonitor();
    nodes.disconnect('n2');
    nodes.connect('n2');
    nodes.advance(1_100);
    nodes.client('n2', 'PING');
    expect(linesOf(monitor)).toEqual(['[0] "PING"']);
  });

  it('stops with RESET, and soon costs no node anything', () => {
    const { nodes, monitor } = withMonitor();
    monitor.call('RESET');
    nodes.advance(5_100);
    expect([...nodes.nodes.values()].filter(({ clients }) => clients.monitors.isOn)).toEqual([]);
  });

  it('ends when its permission is revoked', () => {
    const nodes = new LinkedNodes();
    const admin = nodes.client('n2', 'ACL SETUSER ann on nopass +monitor');
    const monitor = nodes.client('n1', 'AUTH ann x', 'MONITOR');
    admin.call('ACL SETUSER ann -monitor');
    expect(monitor.isConnected).toBe(false);
  });
});

describe('A line of MONITOR', () => {
  const line = (...args: readonly Buffer[]): string => monitorLine(1_797_000_000_123, 0, 'lua', args).toString();

  it('escapes everything except printable ASCII', () => {
    expect(line(Buffer.from('a "\\\r\n\x1bé'))).toBe('+1797000000.123000 [0 lua] "a \\"\\\\\\r\\n\\x1b\\xc3\\xa9"\r\n');
  });

  it('has 64 KiB of a command, and reports what is left out', () => {
    const shown = line(Buffer.alloc(1 << 20, 'x'), Buffer.from('a'), Buffer.from('b'));
    expect(shown).toMatch(/"x{65536}\.\.\. \(983040 more bytes\)" "\.\.\. \(2 more arguments\)"\r\n$/);
  });
});

it('A message of a feed is refused unless all of its fields are valid', () => {
  const message = { feed: 'changes', type: 'items', items: [Buffer.from('a')], hasGap: false };
  expect(parseFeedMessage(message)).toEqual(message);
  for (const field of [{ feed: 'x' }, { type: 'listen' }, { items: ['a'] }, { items: 1 }, { hasGap: 0 }])
    expect(parseFeedMessage({ ...message, ...field })).toBeUndefined();
});
