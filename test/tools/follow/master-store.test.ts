import { expect, it } from 'vitest';
import { replayable } from '../../../src/tools/aof/replayable.ts';
import type { ClusterImport } from '../../../src/tools/follow/cluster-import.ts';
import { MasterStore } from '../../../src/tools/follow/master-store.ts';
import type { Request } from '../../../src/tools/redis-client/resp-client.ts';

it("one master's FT.DROPINDEX deletes no keys of the other masters", async () => {
  const sent: Request[] = [];
  const target = {
    checkpoint: { masters: [{ sequence: 0 }] },
    saveMaster: async () => {},
    abandon: (reason: string) => Promise.reject(new Error(reason)),
    transactions: { send: async (request: Request) => sent.push(request) },
  } as unknown as ClusterImport;
  const store = new MasterStore(target, 0, new Set([0]));
  const drop = (option: string) =>
    store.commit([...replayable('FT.DROPINDEX', ['FT.DROPINDEX', 'i', option])], target.checkpoint);
  await drop('_FORCEKEEPDOCS');
  await expect(drop('DD')).rejects.toThrow('start again with --replace');
  expect(sent).toEqual([['FT._REPLAY', 'FT.DROPINDEX', 'i']]);
});
