/**
 * A web server with two rate limiters in each of databases 0 and 1. It prints its port.
 *
 *     node rate-limits.ts redis://127.0.0.1:6379 LIMIT
 *
 * `GET /DB/LIBRARY/USER` returns the user's hits so far, with the status 200 or 429. If the store fails, the status is 500.
 */
import type { AddressInfo } from 'node:net';
import express, { type ErrorRequestHandler, type RequestHandler } from 'express';
import { type AugmentedRequest, rateLimit } from 'express-rate-limit';
import { Redis } from 'ioredis';
import { type RedisReply, RedisStore } from 'rate-limit-redis';
import { RateLimiterRedis, RateLimiterRes } from 'rate-limiter-flexible';

const URL = process.argv[2]!;
const LIMIT = Number(process.argv[3]);
const WINDOW_SECONDS = 3_600;

function flexible(storeClient: Redis): RequestHandler<{ user: string }> {
  const limiter = new RateLimiterRedis({ storeClient, points: LIMIT, duration: WINDOW_SECONDS });
  return async ({ params }, response) => {
    try {
      response.json((await limiter.consume(params.user)).consumedPoints);
    } catch (rejection) {
      if (!(rejection instanceof RateLimiterRes)) throw rejection;
      response.status(429).json(rejection.consumedPoints);
    }
  };
}

function expressRateLimit(client: Redis): RequestHandler[] {
  const sendHits: RequestHandler = (request, response) =>
    response.json((request as AugmentedRequest)['rateLimit']!.used);
  const limiter = rateLimit({
    store: new RedisStore({ sendCommand: (name, ...args) => client.call(name!, ...args) as Promise<RedisReply> }),
    limit: LIMIT,
    windowMs: 1_000 * WINDOW_SECONDS,
    keyGenerator: ({ params }) => String(params['user']),
    handler: (request, response, next) => sendHits(request, response.status(429), next),
  });
  return [limiter, sendHits];
}

const sendError: ErrorRequestHandler = (error, _request, response, _next) => response.status(500).json(error.message);

const app = express();
for (const db of [0, 1]) {
  const client = new Redis(`${URL}/${db}`, { retryStrategy: () => 50 }).on('error', error =>
    console.error(error.message),
  );
  app.get(`/${db}/rate-limiter-flexible/:user`, flexible(client));
  app.get(`/${db}/express-rate-limit/:user`, expressRateLimit(client));
}
const server = app.use(sendError).listen(0, '127.0.0.1', () => console.log((server.address() as AddressInfo).port));
