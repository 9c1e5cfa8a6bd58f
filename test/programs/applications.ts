import { fileURLToPath } from 'node:url';
import type { Application } from './application.ts';

export const python = (name: string): string => fileURLToPath(new URL(`.venv/bin/${name}`, import.meta.url));

/** A quick start matters more here than quick code. */
export const JAVA = [
  'java',
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-cp',
  'target/classes:target/dependency/*',
];
const springSession = (repository: string): Application => ({
  folder: 'spring-session',
  main: [...JAVA, 'Sessions', `--spring.session.data.redis.repository-type=${repository}`],
});

/**
 * RQ's scheduler process exits if a connection breaks during a command. The worker restarts it in its maintenance, by
 * default after ten minutes, and only between two waits for a job, which last `worker-ttl` minus 15 s.
 */
const RQ_MAINTENANCE = ['--maintenance-interval=2', '--worker-ttl=17'];

/** Applications that run in their own processes, by name. */
export const APPLICATIONS: Readonly<Record<string, Application>> = {
  Asynq: {
    folder: 'asynq',
    workers: [['target/asynq', 'worker']],
    main: ['target/asynq'],
    delaysJobs: true,
  },
  'BullMQ with bull-board': {
    folder: 'node',
    main: [process.execPath, 'bullmq.ts'],
    delaysJobs: true,
  },
  'Celery with Flower': {
    folder: 'python',
    workers: [
      [python('celery'), '--app=celery_jobs', 'worker', '--concurrency=2', '--task-events'],
      [
        'sh',
        '-c',
        `FLOWER_PORT=$PORT FLOWER_UNAUTHENTICATED_API=true exec ${python('celery')} --app=celery_jobs flower`,
      ],
    ],
    main: [python('python'), 'celery_jobs.py'],
    delaysJobs: true,
  },
  Dramatiq: {
    folder: 'python',
    workers: [[python('dramatiq'), 'dramatiq_jobs', '--processes=1', '--threads=2']],
    main: [python('python'), 'dramatiq_jobs.py'],
  },
  'Laravel queues': {
    folder: 'laravel',
    workers: [['php', 'artisan', 'queue:work']],
    main: ['php', 'produce.php'],
    delaysJobs: true,
  },
  RQ: {
    folder: 'python',
    workers: [[python('rq'), 'worker', '--config=rq_jobs', '--with-scheduler', ...RQ_MAINTENANCE]],
    main: [python('python'), 'rq_jobs.py'],
    delaysJobs: true,
  },
  'Sidekiq with its web page': {
    folder: 'sidekiq',
    workers: [
      ['sidekiq', '--require', './jobs.rb', '--concurrency', '2'],
      ['sh', '-c', 'exec rackup --host 127.0.0.1 --port $PORT'],
    ],
    main: ['ruby', 'produce.rb'],
    delaysJobs: true,
  },
  'socket.io with its adapters': {
    folder: 'node',
    main: [process.execPath, 'socket-io.ts'],
  },
  'Spring Session': springSession('default'),
  'Spring Session with its index': springSession('indexed'),
};

const SHOPS: Readonly<Record<string, Application>> = {
  'A shop with ioredis': { folder: 'node', main: [process.execPath, 'shop.ts'] },
  'A shop with redis-py': { folder: 'python', main: [python('python'), 'shop.py'] },
};

/** The applications that also run on Redis for comparison, by name. */
export const ON_REDIS: Readonly<Record<string, Application>> = { ...APPLICATIONS, ...SHOPS };

/** The applications that need only the commands of an eventual keyspace, by name. */
export const ON_EVENTUAL: Readonly<Record<string, Application>> = {
  ...SHOPS,
  'Spring Session': springSession('default'),
};

/** Queue applications that get the given number of jobs at once. */
export const MANY_JOBS: readonly ((count: number) => Application)[] = [
  count => ({ folder: 'node', main: [process.execPath, 'many-jobs.ts', String(count)] }),
  count => ({
    folder: 'python',
    workers: [[python('celery'), '--app=many_jobs', 'worker', '--concurrency=2', '--loglevel=warning']],
    main: [python('python'), 'many_jobs.py', String(count)],
  }),
];
