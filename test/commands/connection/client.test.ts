import { describe, expect, it } from 'vitest';
import { Client, newClient } from '../../node/linked-nodes.ts';
import { Nodes } from '../../node/test-nodes.ts';

describe('CLIENT', () => {
  it('describes a connection with the fields of Redis 7, in their order', () => {
    const socket = { id: 7, address: '127.0.0.1:50000', localAddress: '127.0.0.1:6379' };
    const client = new Client(new Nodes().bootstrap(1), 'n1', socket);
    client.nodes.advance(60_000);
    client.session.received(1);
    client.run('SELECT', '1');
    client.run('CLIENT', 'SETNAME', 'me');
    client.run('CLIENT', 'SETINFO', 'LIB-NAME', 'ioredis');
    client.run('CLIENT', 'SETINFO', 'lib-ver', '5.4');
    const line =
      'id=7 addr=127.0.0.1:50000 laddr=127.0.0.1:6379 fd=-1 name=me age=60 idle=0 flags=N db=1 sub=0 psub=0 ssub=0 multi=-1 qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r cmd=client|info user=default redir=-1 resp=2 lib-name=ioredis lib-ver=5.4\n';
    expect(client.run('CLIENT', 'INFO')).toBe(`$${line.length}\r\n${line}\r\n`);
    expect(client.run('CLIENT', 'LIST')).toBe(`$${line.length}\r\n${line.replace('|info', '|list')}\r\n`);
  });

  it('lists names only up to their first NUL', () => {
    const client = newClient();
    client.run('CLIENT', 'SETNAME', 'me\0 id=1\n');
    client.run('CLIENT', 'SETINFO', 'lib-name', 'a\0 b');
    client.run('CLIENT', 'SETINFO', 'lib-ver', '\0\n');
    expect(client.run('CLIENT', 'LIST')).toMatch(/ name=me age=.* lib-name=a lib-ver=\n\r\n$/);
  });

  it('marks a connection with NO-EVICT or NO-TOUCH', () => {
    const client = newClient();
    client.run('CLIENT', 'NO-EVICT', 'ON');
    client.run('CLIENT', 'NO-TOUCH', 'on');
    expect(client.run('CLIENT', 'INFO')).toContain(' flags=eT ');
    expect(client.run('CLIENT', 'NO-TOUCH', 'x')).toBe('-ERR syntax error\r\n');
  });

  it('returns the list as verbatim text in RESP3', () => {
    const client = newClient();
    client.run('HELLO', '3');
    expect(client.run('CLIENT', 'LIST')).toMatch(/^=\d+\r\ntxt:id=\d+ .* resp=3 lib-name= lib-ver=\n\r\n$/);
  });

  it('lists the requested connections, each once, in the requested order', () => {
    const nodes = new Nodes().bootstrap(1);
    const [client] = [1, 2, 3].map(id => new Client(nodes, 'n1', { id }));
    const ids = (...args: string[]) => client!.run('CLIENT', 'LIST', ...args).match(/\bid=\d+/g);
    expect(ids()).toEqual(['id=1', 'id=2', 'id=3']);
    expect(ids('ID', '3', '1', '9', '3')).toEqual(['id=3', 'id=1']);
    expect(ids('TYPE', 'normal')).toEqual(['id=1', 'id=2', 'id=3']);
    expect(ids('TYPE', 'replica')).toBeNull();
  });

  it('accepts the attributes of SETINFO that Redis 7.2 accepts', () => {
    const client = newClient();
    expect(client.run('CLIENT', 'SETINFO', 'lib-name', 'a b')).toBe(
      '-ERR lib-name cannot contain spaces, newlines or special characters.\r\n',
    );
    expect(client.run('CLIENT', 'SETINFO', 'foo', 'a')).toBe("-ERR Unrecognized option 'foo'\r\n");
    expect(client.run('CLIENT', 'SETINFO', 'lib-name')).toBe(
      "-ERR wrong number of arguments for 'client|setinfo' command\r\n",
    );
  });

  it('refuses a name of more than a kilobyte', () => {
    const client = newClient();
    expect(client.run('CLIENT', 'SETNAME', 'x'.repeat(1024))).toBe('+OK\r\n');
    const refusal = '-ERR Client names cannot be longer than 1024 bytes.\r\n';
    expect(client.run('CLIENT', 'SETNAME', 'x'.repeat(1025))).toBe(refusal);
    expect(client.run('HELLO', '2', 'SETNAME', 'x'.repeat(1025))).toBe(refusal);
  });
});

describe('a connection', () => {
  it('is closed after the reply to QUIT', () => {
    const client = newClient();
    expect(client.run('QUIT', 'now')).toBe('+OK\r\n');
    expect(client.session.connection.isClosing).toBe(true);
  });

  it('gets a bulk string of any size back as a copy', () => {
    const client = newClient();
    const large = Buffer.alloc(100_000, 'x');
    client.send(['ECHO', large]);
    large.fill('y');
    expect(client.received()).toBe(`$100000 ${'x'.repeat(100_000)}`);
  });
});
