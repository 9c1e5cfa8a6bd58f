/** `npm run simulate -- <name>`. The header of each simulation lists its options. */
import { dispatch } from './harness/dispatch.ts';

await dispatch('simulate', {
  soak: { file: 'bench/soak.ts', summary: 'many seeds of the cluster simulator, with totals' },
  strong: { file: 'bench/strong-seeds.ts', summary: 'linearizability of a strong keyspace under faults' },
  cache: { file: 'bench/cache-seeds.ts', summary: 'eviction in each kind of keyspace under faults' },
  regions: { file: 'bench/region-seeds.ts', summary: 'two and three regions under faults, cuts and losses' },
  transactions: {
    file: 'bench/transaction-seeds.ts',
    summary: 'scripts, MULTI and the first owner in databases 0 to 2',
  },
  membership: { file: 'bench/membership.ts', summary: "SWIM's detection time, false positives and traffic" },
  mirror: { file: 'scripts/mirror-spread.ts', summary: 'propagation time in a mirror keyspace' },
  ring: { file: 'scripts/ring-balance.ts', summary: 'balance of the ring by number of tokens' },
});
