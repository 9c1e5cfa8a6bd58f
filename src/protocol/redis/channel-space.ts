/** `PUBLISH` channels and `SPUBLISH` shard channels are separate namespaces. The bus sends the index. */
export const CHANNEL_SPACES = ['channel', 'shard'] as const;

export type ChannelSpace = (typeof CHANNEL_SPACES)[number];
