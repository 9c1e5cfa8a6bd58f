import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { get } from 'node:https';
import { createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../src/io/listen.ts';
import { Certificates } from '../../../src/io/tls/certificates.ts';
import { TlsAcceptor } from '../../../src/io/tls/tls-acceptor.ts';
import { Authority, tlsConfig } from './authority.ts';

const authority = new Authority();

it('a server of HTTP that gets the secured sockets speaks HTTPS, and tells a client without TLS so', async () => {
  const log = { info: () => {}, warn: () => {}, error: () => {} };
  const acceptor = new TlsAcceptor(new Certificates(tlsConfig(authority.settingsFor('n1')), log), {
    setting: 'tls-http',
    needsCertificate: 'no',
    takesPlain: false,
    timeoutMs: 10_000,
    refusal: reason => `HTTP/1.0 400 Bad Request\r\n\r\n${reason}\n`,
    log,
  });
  const http = createHttpServer((_, response) => response.end('hello'));
  const server = createServer(socket => acceptor.accept(socket, secured => http.emit('connection', secured)));
  onTestFinished(() => void server.close());
  const { host, port } = await listen(server, { host: '127.0.0.1', port: 0 }, () => {});
  const [response] = await once(get({ host, port, ca: authority.clientOptions().ca, agent: false }), 'response');
  expect(String(await response.toArray())).toBe('hello');
  expect(await (await fetch(`http://${host}:${port}/`)).text()).toBe('this port takes only TLS (tls-http)\n');
});
