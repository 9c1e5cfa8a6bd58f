import { knownCommand } from '../../../commands/execution/command-lookup.ts';
import { busyError, type KillDone, type KillTarget, NOT_BUSY } from '../../../commands/ports/keyspaces.ts';
import type { Request } from '../../../engine-host/strong-request.ts';
import { errorReply } from '../../../protocol/resp/encoded-reply.ts';
import { ReplyWriter } from '../../../protocol/resp/reply-writer.ts';
import { writeFunctionStats } from '../../../scripting/functions/function-stats.ts';
import { type ScriptStatus, scriptStatusOf } from '../../member/script-status.ts';
import type { ShardContext } from '../requests/shard-context.ts';
import type { VoterRouter } from '../requests/voter-router.ts';

/** A kill is repeated at this interval, because the leader may change and messages may be lost. */
const REPEAT_MS = 500;

interface Kill {
  readonly target: KillTarget;
  readonly done: KillDone;
  repeatMs: number;
  deadlineMs: number;
}

/** A shard's long script, as the clients of this node meet it: their commands get `BUSY`, and they can kill it. */
export class BusyScript {
  readonly #shard: ShardContext;
  readonly #router: VoterRouter;
  readonly #kills = new Map<number, Kill>();
  /** Starts at random, so that an answer to an earlier process of this node matches no kill. */
  #lastId: number | undefined;
  /** The entry of a script that has ended, although the local voter or the leader's last poll may still show it. */
  #endedIndex: number | undefined;

  constructor(shard: ShardContext, router: VoterRouter) {
    this.#shard = shard;
    this.#router = router;
  }

  /** The script that a request of this node would wait for. */
  #script(): ScriptStatus | undefined {
    const { group, view } = this.#shard;
    if (group.applier.script === undefined && view.leaderScript === undefined) return undefined;
    if (!group.leads && !this.#router.canRunHere) return view.leaderScript;
    return scriptStatusOf(group);
  }

  /** The reply to a client's request, if that should not wait for the script. */
  replyTo(request: Request): Buffer | undefined {
    const script = this.#script();
    if (script === undefined || script.index === this.#endedIndex) return undefined;
    if (script.command.length > 1 && isFunctionStats(request)) return functionStats(script, request.protocol);
    const { busyAfterMs, refusesCommands } = this.#shard.host.longScripts();
    return refusesCommands && script.ms >= busyAfterMs ? errorReply(busyError(script.kind)) : undefined;
  }

  /** A client has learned that the script has ended, so its next command must not get `BUSY`. */
  ended(): void {
    this.#endedIndex = this.#script()?.index ?? this.#endedIndex;
  }

  kill(target: KillTarget, done: KillDone): void {
    const { host, group, timeoutMs } = this.#shard;
    if (target === 'any' && group.applier.killRecoveredScript()) return done(undefined);
    const nowMs = host.clock.monotonicMs();
    this.#lastId = (this.#lastId ?? host.random.uint32()) + 1;
    this.#kills.set(this.#lastId, { target, done, repeatMs: nowMs, deadlineMs: nowMs + timeoutMs });
    this.tick();
  }

  get isKilling(): boolean {
    return this.#kills.size > 0;
  }

  /** Handles the leader's answer. */
  killed(id: number, error: string | undefined): void {
    const kill = this.#kills.get(id);
    if (kill === undefined) return;
    this.#kills.delete(id);
    if (error === undefined || error === NOT_BUSY) this.ended();
    kill.done(error);
  }

  /** As for other requests, the timeout does not count while the voters are busy. */
  tick(): void {
    if (!this.isKilling) return;
    const { host, view, timeoutMs } = this.#shard;
    const nowMs = host.clock.monotonicMs();
    const leader = view.reachesLeader ? view.leaderPeer : undefined;
    for (const [id, kill] of this.#kills) {
      if (this.#router.isBusy) kill.deadlineMs = nowMs + timeoutMs;
      if (nowMs >= kill.deadlineMs) this.#fail(id);
      else if (leader !== undefined && nowMs >= kill.repeatMs) {
        kill.repeatMs = nowMs + REPEAT_MS;
        this.#shard.deliver(leader, { type: 'kill', id, target: kill.target });
      }
    }
  }

  /** Fails all kills now, as if they had timed out. */
  abort(): void {
    for (const id of this.#kills.keys()) this.#fail(id);
  }

  #fail(id: number): void {
    this.killed(id, `UNAVAILABLE ${this.#shard.view.unavailableReason()}`);
  }
}

function isFunctionStats({ commands, watched }: Request): boolean {
  return watched === undefined && knownCommand(commands[0]!)?.fullName === 'function|stats';
}

function functionStats(script: ScriptStatus, protocol: Request['protocol']): Buffer {
  const reply = new ReplyWriter();
  reply.protocol = protocol;
  writeFunctionStats(reply, { ...script, running: script });
  return Buffer.concat(reply.takeSegments());
}
