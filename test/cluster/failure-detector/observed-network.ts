import {
  MembershipNetwork,
  type MembershipNetworkOptions,
  type Observed,
} from '../../../src/sim/measurements/membership-network.ts';

/** A network that keeps the events of its nodes. */
export class ObservedNetwork extends MembershipNetwork {
  readonly events: Observed[];

  constructor(options: MembershipNetworkOptions) {
    const events: Observed[] = [];
    super({ ...options, observe: event => events.push(event) });
    this.events = events;
  }
}
