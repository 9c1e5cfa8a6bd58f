/** `npm run bench -- <name>`. The header of each benchmark lists its options. */
import { dispatch } from './harness/dispatch.ts';

// `--only` otherwise chooses among the throughput cases.
if (process.argv[2] === '--only' && process.argv[3] === 'search') process.argv.splice(2, 1);

await dispatch(
  'bench',
  {
    throughput: { file: 'bench/throughput.ts', summary: 'throughput against Redis (the default)' },
    compare: { file: 'bench/compare.ts', summary: 'this checkout against a commit (the default with --against)' },
    latency: {
      file: 'bench/latency.ts',
      summary: "one client's reads of a strong keyspace, on loopback and across zones",
    },
    strong: { file: 'bench/strong.ts', summary: 'a strong keyspace on disk against etcd' },
    durable: { file: 'bench/durable.ts', summary: 'a strong keyspace on disk against Redis with WAIT' },
    shards: { file: 'bench/shards.ts', summary: 'scaling of a sharded strong keyspace, and the cost of idle shards' },
    tls: { file: 'bench/tls.ts', summary: 'the cost of TLS' },
    idle: { file: 'bench/idle.ts', summary: 'CPU time and memory of idle nodes' },
    collections: { file: 'bench/collections.ts', summary: 'hashes and sorted sets in each kind of keyspace' },
    leaderboard: { file: 'bench/leaderboard.ts', summary: 'costs, pauses and memory of a sorted set of a million' },
    feeds: { file: 'bench/feeds.ts', summary: 'CPU time of a write that a change feed records' },
    modules: { file: 'bench/modules.ts', summary: 'CPU time and memory of JSON, and false positives of Bloom filters' },
    search: {
      file: 'bench/search.ts',
      summary: 'vector search against hnswlib and FAISS, filters, and indexed writes',
    },
    'vector-restart': { file: 'bench/vector-restart.ts', summary: 'recall and time of restarts with a vector index' },
    sessions: { file: 'bench/sessions.ts', summary: 'the cost of session guarantees' },
    load: { file: 'bench/load.ts', summary: 'latency and memory under 1,000 connections' },
    'slow-replica': { file: 'bench/slow-replica.ts', summary: 'quorum read latency with one slow replica' },
    memory: { file: 'bench/memory.ts', summary: 'memory per key or element against Redis' },
    size: { file: 'bench/size.ts', summary: 'memory, pauses, saves and restarts with gigabytes, beside Redis' },
    endurance: { file: 'bench/endurance.ts', summary: 'memory of three nodes over an hour' },
    expiry: { file: 'bench/expiry.ts', summary: 'memory released when a million keys expire' },
    cache: { file: 'bench/cache.ts', summary: 'miss ratio and throughput of a full cache against Redis' },
    'cache-soak': { file: 'bench/cache-soak.ts', summary: 'ten times maxmemory, while a node fails or joins' },
    join: { file: 'bench/join.ts', summary: 'duration and client latency while a node joins' },
    restart: { file: 'bench/restart.ts', summary: 'startup time with a million keys on disk, against Redis' },
    footprint: { file: 'bench/footprint.ts', summary: 'startup time and memory of coterie-server against Redis' },
    codec: { file: 'bench/codec.ts', summary: 'the fixed message layout against MessagePack' },
    pubsub: { file: 'bench/pubsub.ts', summary: 'the cost of PUBLISH across the cluster' },
    regions: { file: 'bench/regions.ts', summary: 'latency and traffic between regions, in simulated time' },
    profile: { file: 'bench/profile.ts', summary: 'a CPU profile of a throughput case' },
  },
  process.argv.some(arg => arg.startsWith('--against')) ? 'compare' : 'throughput',
);
