import { PageTable } from '../../types/collections/pages/page-table.ts';

/** Pages of derived data. They go neither to disk nor into snapshots, so their changes are not tracked. */
export class IndexPages extends PageTable {
  override beforeChange(): void {}
}
