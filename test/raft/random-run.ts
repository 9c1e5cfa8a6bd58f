import { randomBelow } from '../../src/lib/random.ts';
import type { ConfigurationChange, MemberId } from '../../src/raft/configuration.ts';
import type { Message } from '../../src/raft/messages.ts';
import { Group, type Peer, TIGHT_LIMITS } from './group.ts';
import { Properties } from './properties.ts';

const BOOTSTRAP_MEMBERS = ['a', 'b', 'c'];
const MAX_MEMBERS = 7;
const WIRE_BOUND = 2_000;

export interface RunReport {
  readonly counts: Properties['counts'];
  readonly crashes: number;
  readonly lostLogs: number;
  readonly changes: number;
  readonly applied: number;
  /** Only with leases: how often a follower had one. */
  readonly followerReads?: number;
}

/**
 * A group under all faults that Raft must survive: lost, repeated, late and reordered messages, partitions, crashes in
 * the middle of persisting, lost logs, membership changes, snapshots and leadership transfers. All properties are
 * checked after every step. In the end the faults stop, and the group must agree again.
 */
export class RandomRun {
  readonly group: Group;
  readonly #properties: Properties;
  /** Members campaign and crash all the time. */
  #isContested = false;
  /** Broken links, as `from>to`. */
  #cut = new Set<string>();
  #crashes = 0;
  #lostLogs = 0;
  #changes = 0;
  #joined = 0;
  #proposed = 0;
  /** Members that have lost their log. */
  readonly #gone = new Set<MemberId>();

  readonly #hasLeases: boolean;

  /** @param hasLeases adds clocks that drift, machines that are suspended, and messages that take a long time. */
  constructor(seed: number, hasLeases = false) {
    this.#hasLeases = hasLeases;
    // With one entry a message, an entry of an earlier term can arrive without one of the new term (figure 8).
    this.group = new Group(BOOTSTRAP_MEMBERS, {
      seed,
      hasLeases,
      limits: { ...TIGHT_LIMITS, maxBatchBytes: seed % 2 === 0 ? 200 : 1, discardsBeforeSnapshot: seed % 3 === 0 },
    });
    this.#properties = new Properties(this.group);
  }

  run(steps: number): RunReport {
    for (let step = 0; step < steps; step++) {
      this.#step();
      this.#check();
    }
    this.#heal();
    const applied = Math.max(...this.group.running().map(({ machine }) => machine.applied));
    const { counts, followerReads } = this.#properties;
    return {
      counts,
      crashes: this.#crashes,
      lostLogs: this.#lostLogs,
      changes: this.#changes,
      applied,
      ...(this.#hasLeases && { followerReads }),
    };
  }

  /** Runs with leases have long logs, and the other runs check those. */
  #check(): void {
    if (this.#hasLeases) this.#properties.checkLocalReads();
    else this.#properties.check();
  }

  #step(): void {
    const { group } = this;
    const peer = group.pick([...group.peers.values()]);
    if (this.#hasLeases) this.#passTime(peer);
    if (group.chance(this.#isContested ? 0.02 : 0.004)) this.#isContested = !this.#isContested;
    if (this.#isContested && group.chance(0.2)) return group.chance(0.6) ? this.#campaign(peer) : this.#restart(peer);
    const draw = randomBelow(group.random, 1_000);
    if (draw < 600) this.#deliver();
    else if (draw < 810) group.tick(peer);
    else if (draw < 880) this.#propose(peer);
    else if (draw < 930) this.#read(peer);
    else if (draw < 934) this.#crash(peer);
    else if (draw < 960) this.#startAgain();
    else if (draw < 970) this.#partition();
    else if (draw < 975) this.#cut.clear();
    else if (draw < 985) this.#compact(peer);
    else if (draw < 990) this.#transfer();
    else if (draw < 995) this.#change();
    else if (draw < 996) this.#loseLog();
    else this.#calm();
  }

  #passTime(peer: Peer): void {
    const { group } = this;
    group.nowMs += randomBelow(group.random, group.chance(0.005) ? 700 : 3);
    // Leases need calm periods, and voters need to change faster than leases end.
    if (group.chance(0.02)) this.#calm();
    if (group.chance(0.002)) this.#suspend(peer);
    if (group.chance(0.003)) this.#replaceVoters(peer);
    if (group.chance(0.005)) this.#outliveLease(group.pick([peer, group.leader() ?? peer]));
  }

  /** The others go on for a while. The machine's monotonic clock stops meanwhile. */
  #suspend(peer: Peer): void {
    const { group } = this;
    const { raft } = peer;
    const sinceMs = group.nowMs;
    peer.raft = undefined;
    this.#calm();
    peer.clock!.suspendedMs += group.nowMs - sinceMs;
    peer.raft = raft;
  }

  /**
   * Delays each type of message to one member, and then cuts it off. The others write, restart and campaign at every
   * opportunity, so that they use the first moment after its lease.
   */
  #outliveLease(victim: Peer): void {
    const { group } = this;
    const delays = new Map<string, number>();
    const cutMs = 300 + randomBelow(group.random, 1_000);
    let delayed: { readonly message: Message; readonly dueMs: number }[] = [];
    if (group.chance(0.5)) this.#restart(victim);
    for (let ms = 0; ms < cutMs + 1_000; ms += 10) {
      group.nowMs += 10;
      if (ms % 50 === 0) for (const peer of group.running()) group.tick(peer);
      const other = group.pick([...group.peers.values()].filter(peer => peer !== victim));
      if (ms > cutMs && group.chance(0.02)) this.#restart(other);
      if (ms > cutMs) this.#campaign(other);
      if (group.chance(0.3)) this.#propose(group.leader());
      for (const { message, dueMs } of delayed) if (dueMs <= ms) group.deliver(message);
      delayed = delayed.filter(({ dueMs }) => dueMs > ms);
      group.settle(message => {
        const { type, from, to } = message;
        if (ms > cutMs && (from === victim.id || to === victim.id)) return true;
        if (!delays.has(type)) delays.set(type, group.pick([0, 0, 60, 250]));
        if (to === victim.id) delayed.push({ message, dueMs: ms + delays.get(type)! });
        return to === victim.id;
      });
      this.#check();
    }
  }

  /** Lets one member's promise end, then changes the members as fast as the leader allows. */
  #replaceVoters(outsider: Peer): void {
    const { group } = this;
    const stepMs = group.pick([0, 100]);
    group.run(15, ({ to }) => to === outsider.id);
    for (let i = 0; i < 20; i++) {
      group.nowMs += stepMs;
      this.#change();
      group.settle();
      this.#campaign(outsider);
      group.settle();
      this.#check();
    }
  }

  /** Runs for a while with even clocks, and without faults except broken links. */
  #calm(): void {
    const { group } = this;
    for (let ticks = randomBelow(group.random, 30); ticks > 0; ticks--) {
      group.run(1, message => this.#isCut(message));
      this.#propose(group.pick(group.running()));
      this.#read(group.pick(group.running()));
      this.#check();
    }
  }

  /** Delivers one of the first messages in flight. */
  #deliver(): void {
    const { group } = this;
    if (group.wire.length > WIRE_BOUND) group.wire.splice(0, WIRE_BOUND / 2);
    const at = randomBelow(group.random, Math.min(group.wire.length, group.chance(0.1) ? 50 : 5) || 1);
    const message = group.wire[at];
    if (message === undefined) return;
    if (!group.chance(0.05)) group.wire.splice(at, 1);
    if (!group.chance(0.05) && !this.#isCut(message)) this.#receive(message);
  }

  #isCut({ from, to }: Message): boolean {
    return this.#cut.has(`${from}>${to}`);
  }

  #receive(message: Message): void {
    const { group } = this;
    const peer = group.peers.get(message.to);
    if (peer?.raft === undefined) return;
    peer.raft.receive(message);
    // Sometimes more messages arrive before the effects of this one are taken.
    if (group.chance(0.9)) this.#work(peer);
    if (this.#isContested && message.type === 'vote' && group.chance(0.3)) this.#restart(peer);
  }

  #work(peer: Peer): void {
    this.group.work(peer, () => {
      const crashes = this.group.chance(0.001);
      if (crashes) this.#crashes++;
      return crashes;
    });
  }

  #propose(peer: Peer | undefined): void {
    if (peer?.raft === undefined) return;
    peer.raft.propose(Buffer.from(`c${++this.#proposed}`));
    if (this.group.chance(0.7)) this.#work(peer);
  }

  #read(peer: Peer | undefined): void {
    if (peer?.raft === undefined) return;
    const asked = peer.raft.read();
    if ('number' in asked) this.#properties.began(peer, asked.number);
    this.#work(peer);
  }

  #campaign(peer: Peer): void {
    peer.raft?.campaign();
    this.#work(peer);
  }

  #crash(peer: Peer): void {
    if (peer.raft === undefined) return;
    this.#crashes++;
    this.group.stop(peer);
  }

  #restart(peer: Peer): void {
    this.#crash(peer);
    if (!this.#gone.has(peer.id)) this.group.start(peer);
  }

  #startAgain(): void {
    for (const peer of this.group.peers.values())
      if (peer.raft === undefined && !this.#gone.has(peer.id)) this.group.start(peer);
  }

  /** Breaks random links, or all links of the leader, which does not notice at first. */
  #partition(): void {
    const { group } = this;
    const leader = group.chance(0.5) ? group.leader()?.id : undefined;
    for (const a of group.peers.keys()) {
      for (const b of group.peers.keys()) {
        const isCut = leader === undefined ? group.chance(0.25) : a === leader || b === leader;
        if (isCut) this.#cut.add(`${a}>${b}`);
      }
    }
  }

  #compact(peer: Peer): void {
    if (peer.raft !== undefined) this.group.compact(peer, randomBelow(this.group.random, 10));
  }

  #transfer(): void {
    const leader = this.group.leader();
    if (leader === undefined) return;
    leader.raft!.transferLeadership(this.group.pick([...this.group.peers.keys()]));
    this.#work(leader);
  }

  #change(): void {
    const leader = this.group.leader();
    if (leader === undefined) return;
    const asked = leader.raft!.changeConfiguration(this.#nextChange(leader));
    if ('number' in asked) this.#changes++;
    this.#work(leader);
  }

  #nextChange({ raft }: Peer): ConfigurationChange {
    const { group } = this;
    const { latest } = raft!.log.configurations;
    const gone = latest.members().find(member => this.#gone.has(member));
    if (gone !== undefined && group.chance(0.5)) return { type: 'remove', member: gone };
    if (latest.learners.length > 0 && group.chance(0.7))
      return { type: 'promote', member: group.pick(latest.learners) };
    if (gone !== undefined || (latest.members().length < MAX_MEMBERS && group.chance(0.6))) {
      const id = `j${++this.#joined}`;
      group.join(id);
      return { type: 'add-learner', member: id };
    }
    return { type: 'remove', member: group.pick(latest.members()) };
  }

  /**
   * Destroys the log of one voter. There must be at least three voters, and no member's log may have a removal in
   * progress: together with the removed voter a majority could be gone, and the group would stop permanently.
   */
  #loseLog(): void {
    const { group } = this;
    const leader = group.leader();
    if (leader === undefined) return;
    const { latest } = leader.raft!.log.configurations;
    const { voters } = latest;
    const others = [...group.peers.values()].filter(({ id }) => !this.#gone.has(id) && latest.isMember(id));
    const agree = others.every(({ raft }) => raft?.log.configurations.latest.voters.join() === voters.join());
    if (!agree || voters.length < 3 || voters.some(member => this.#gone.has(member))) return;
    const victim = group.pick(voters);
    this.#lostLogs++;
    this.#gone.add(victim);
    group.stop(group.peer(victim));
  }

  /** Ends all faults. Within 200 ticks all members must have applied all committed entries, and one new command. */
  #heal(): void {
    const { group } = this;
    this.#cut.clear();
    group.wire = [];
    this.#startAgain();
    for (let i = 0; i < 200; i++) {
      group.run(1);
      this.#check();
      const leader = group.leader();
      if (leader === undefined || !this.#agree(leader)) continue;
      const before = leader.machine.commands.length;
      leader.raft!.propose(Buffer.from('peace'));
      group.work(leader);
      group.run(5);
      if (leader.machine.commands.length === before + 1 && this.#agree(leader)) return;
    }
    throw new Error(`no agreement 200 ticks after peace: ${this.#describe()}`);
  }

  #agree(leader: Peer): boolean {
    const members = leader.raft!.log.configurations.latest.members().filter(member => !this.#gone.has(member));
    return members.every(member => group(this, member).machine.applied === leader.raft!.log.last);
  }

  #describe(): string {
    return this.group
      .running()
      .map(({ id, raft, machine }) => {
        const { log } = raft!;
        const { voters, learners } = log.configurations.latest;
        return `${id} ${raft!.role} term ${raft!.term} log ${log.first}-${log.last} commit ${log.commit} applied ${machine.applied} of ${voters}/${learners}`;
      })
      .join('; ');
  }
}

function group(run: RandomRun, member: MemberId): Peer {
  return run.group.peer(member);
}
