/** Explains why a node is not ready, for `/readyz`, and logs the reason if it persists. */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import { majoritySize, type Raft, type RaftStatus, type SoftState } from "@kqueuey/raft";
import type { NodeEvents } from "../api/node-config.ts";
import type { NodeReport } from "./peer-status.ts";
import { whyNotCounted } from "./voter-readiness.ts";

/** The condition of a node that is not ready for a reason other than lag. */
export const UNREADY = "node.unready";

/** The delay before the first log message. An election, a leader restart and a normal start all take less. */
const LOG_AFTER_MS = 5_000;
/** The interval at which an unchanged reason is logged again. */
const REMIND_MS = 600_000;
/**
 * The minimum interval before a different reason is logged, because reasons alternate when a peer repeatedly
 * disconnects and reconnects.
 */
const NEXT_AFTER_MS = 15_000;

const ELECTING =
  "no leader: an election is in progress; if this persists, check /readyz on the other nodes";

/** The advice for the operator of a single-node cluster whose data is corrupt. */
export const SINGLE_NODE_ADVICE =
  "no other node can repair it: restore a backup into an empty directory with kqueuey restore, or start a new cluster in one";

/** The part of a replica that the readiness check reads. */
export interface ReadinessReplica {
  readonly role: SoftState;
  readonly raft: { status(): ReadinessStatus } & Pick<Raft, "recordedMatches">;
  readonly machine: Pick<QueueMachine, "secret">;
}

type ReadinessStatus = Pick<
  RaftStatus,
  "id" | "incarnation" | "probation" | "membership" | "amnesiacs"
>;

/** The node-level inputs of the readiness check. */
export interface ReadinessDeps {
  /** This process's boot number. */
  readonly boot: number;
  /** True if the cluster has no other node. */
  readonly isAlone: boolean;
  /** True if the cluster has data groups, in which case only some of its nodes vote in group 0. */
  readonly hasGroups: boolean;
  report(id: NodeId): NodeReport;
}

/** Returns why the node is not ready, or undefined if it is. No other node should be stopped until it is ready. */
export function whyUnready(replica: ReadinessReplica, node: ReadinessDeps): string | undefined {
  const { raft, machine, role } = replica;
  const { leader } = role;
  const status = raft.status();
  const why = whyNotCounted(status, raft.recordedMatches(), node.boot, node.hasGroups);
  if (status.probation) {
    return node.isAlone ? `in probation: the data is corrupt, and ${SINGLE_NODE_ADVICE}` : why;
  }
  if (leader === 0) {
    const noLeader = whyNoLeader(status, (id) => node.report(id));
    // The data groups keep serving during an election. If another node leads, this one is cut off from it instead.
    const isLed = status.membership.members.some(({ id }) => node.report(id).role === "leader");
    if (!node.hasGroups || noLeader !== ELECTING || isLed) return noLeader;
  }
  return machine.secret === undefined ? "catching up" : why;
}

/** Explains the lack of a leader by listing the voters that cannot take part in an election. */
function whyNoLeader(status: ReadinessStatus, report: (id: NodeId) => NodeReport): string {
  const voters = status.membership.members.filter(({ role }) => role === "voter");
  const needed = majoritySize(voters.length);
  const absent: string[] = [];
  for (const { id } of voters) {
    if (id === status.id) continue;
    const { healthy, role } = report(id);
    if (!healthy) absent.push(`node ${id} is unreachable`);
    else if (role === "probation") absent.push(`node ${id} lost its data and cannot vote`);
    else if (status.amnesiacs.includes(id)) absent.push(`node ${id} has a stale copy of its data`);
    else if (role === "unknown")
      absent.push(`node ${id} is starting or has an empty data directory`);
  }
  const available = voters.length - absent.length;
  if (available >= needed) {
    // Only a node with later entries can detect a stale disk, so the cause may be visible only on another node.
    return ELECTING;
  }
  const missing = absent.join(", ");
  const next =
    "start these nodes with their original data or, if it is permanently lost, run kqueuey recover";
  return `no leader: ${available} of ${voters.length} voters are available, but a quorum needs ${needed}; ${missing}; ${next}`;
}

/** Logs why a node is not ready, with a rate limit, and when it is ready again. */
export class ReadinessLog {
  #sinceMs: number | undefined;
  #logged: { readonly why: string; readonly atMs: number } | undefined;

  /** Records the current reason, if any, and logs an event if one is due. */
  report(why: string | undefined, nowMs: MonotonicMs, events: Pick<NodeEvents, "log">): void {
    const line = this.nextEvent(why, nowMs);
    if (line === undefined) return;
    const { event, lastsMs } = line;
    if (why === undefined) events.log("info", event, { lastsMs });
    else events.log("warn", event, { why, lastsMs });
  }

  /** Records the current reason, if any, and returns the event that is due. */
  nextEvent(
    why: string | undefined,
    nowMs: MonotonicMs,
  ): { readonly event: "node.unready" | "node.ready"; readonly lastsMs: number } | undefined {
    const sinceMs = this.#sinceMs ?? nowMs;
    const logged = this.#logged;
    const lastsMs = Math.round(nowMs - sinceMs);
    if (why === undefined) {
      this.#sinceMs = undefined;
      this.#logged = undefined;
      return logged === undefined ? undefined : { event: "node.ready", lastsMs };
    }
    this.#sinceMs = sinceMs;
    if (lastsMs < LOG_AFTER_MS) return undefined;
    if (
      logged !== undefined &&
      nowMs - logged.atMs < (logged.why === why ? REMIND_MS : NEXT_AFTER_MS)
    ) {
      return undefined;
    }
    this.#logged = { why, atMs: nowMs };
    return { event: "node.unready", lastsMs };
  }
}
