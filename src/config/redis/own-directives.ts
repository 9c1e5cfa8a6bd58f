import { type Rule, single, yesOrNo } from './directive-rules.ts';

/** The directives of `coterie server` that are neither Redis's nor settings of `coterie start`. */
export const OWN_DIRECTIVES: Readonly<Record<string, { readonly help: string; readonly rule: Rule }>> = {
  'load-redis-files': {
    help: 'yes (the default) or no: whether a new cluster loads the RDB or append-only file in dir.',
    rule: yesOrNo((isOn, { files }) => {
      files['load-redis-files'] = isOn;
    }),
  },
  restore: {
    help: "Replaces the cluster's data with the file in dir, once. The server prints the value when it starts with the file in place.",
    rule: single((value, { files }) => {
      if (!/^([0-9a-f]{8}-[0-9a-f]{8})?$/.test(value))
        return 'the value that the server prints when it starts with the file in place, such as 5c0f12aa-9e3779b9';
      files.restore = value;
      return undefined;
    }),
  },
  'accept-nodes': {
    help: 'yes or no (the default): whether other nodes may join a node that has user lines or an aclfile, but neither join nor cluster-secret.',
    rule: yesOrNo((isOn, to) => {
      to.acceptsNodes = isOn;
    }),
  },
};
