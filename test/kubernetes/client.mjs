// Runs in a pod of the image, and reaches Coterie through a Service.
//
//   client.mjs write HOST            writes new keys until it is stopped, and records those that were acknowledged
//   client.mjs count                 prints how many were
//   client.mjs verify HOST [COUNT]   reads them back, or the first COUNT of them; exits with 1 if one is wrong

import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { RespConnection } from '/app/dist/tools/redis-client/resp-client.js';

const ACKNOWLEDGED = '/tmp/acknowledged';
/** The quorum and the strong keyspace. The others may lose an acknowledged write with a volume. */
const DATABASES = ['1', '3'];
const TIMEOUT_MS = 10_000;
/** A new connection may reach another pod. */
const WRITES_PER_CONNECTION = 50;

const [command, host, count] = process.argv.slice(2);
const { PASSWORD, CA } = process.env;
const tls = CA ? { ca: CA } : undefined;
let connection;

/** @returns the replies; undefined after any error, and the next call reconnects. */
async function send(db, requests) {
  connection ??= new RespConnection({ host, port: 6379, tls });
  try {
    const replies = await connection.send([['AUTH', PASSWORD], ['SELECT', db], ...requests], TIMEOUT_MS);
    const error = replies.find(reply => reply instanceof Error);
    if (error) throw error;
    return replies.slice(2);
  } catch (error) {
    console.error(new Date().toISOString(), `database ${db}:`, error.message);
    disconnect();
    await sleep(200);
    return undefined;
  }
}

function disconnect() {
  connection?.close();
  connection = undefined;
}

/** The last line may be incomplete. */
function acknowledged() {
  return existsSync(ACKNOWLEDGED) ? readFileSync(ACKNOWLEDGED, 'utf8').split('\n').slice(0, -1) : [];
}

async function write() {
  for (let n = 0; ; n++) {
    const db = DATABASES[n % DATABASES.length];
    if (await send(db, [['SET', `key:${n}`, `value:${n}`]])) appendFileSync(ACKNOWLEDGED, `${db} ${n}\n`);
    if (n % WRITES_PER_CONNECTION === 0) disconnect();
    await sleep(20);
  }
}

async function verify() {
  const writes = acknowledged().slice(0, count && Number(count));
  const lost = [];
  for (const db of DATABASES) {
    const numbers = writes.filter(line => line.startsWith(`${db} `)).map(line => line.split(' ')[1]);
    if (numbers.length === 0) throw new Error(`no write to database ${db} was acknowledged`);
    for (let at = 0; at < numbers.length; at += 100) {
      const some = numbers.slice(at, at + 100);
      const requests = some.map(n => ['GET', `key:${n}`]);
      let values;
      for (let attempt = 0; values === undefined && attempt < 100; attempt++) values = await send(db, requests);
      if (values === undefined) throw new Error(`database ${db} cannot be read`);
      lost.push(...some.filter((n, i) => values[i] !== `value:${n}`).map(n => `${db}/key:${n}`));
    }
  }
  disconnect();
  console.log(`${lost.length} of ${writes.length} acknowledged writes are lost`, ...lost.slice(0, 10));
  process.exitCode = lost.length > 0 ? 1 : 0;
}

if (command === 'write') await write();
else if (command === 'verify') await verify();
else console.log(String(acknowledged().length));
