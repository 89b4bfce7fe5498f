/**
 * Tracks nodes whose disk has lost or corrupted data. Such a node counts as faulty until the cluster has readmitted it
 * as a member. If a restart does not detect the corruption, or the node rejects its data directory, the simulated
 * operator wipes the disk.
 */
import { must, type NodeId } from "@kqueuey/base";
import type { Violation } from "../checkers/checker.ts";
import type { FatalExit } from "../cluster/cluster.ts";
import type { NemesisContext } from "./context.ts";

/** Describes a loss of data on a node's disk. */
export interface DataLoss {
  /** How long the node keeps running before it is restarted to detect the corruption. 0 means that it is down now. */
  readonly latentMs: number;
  /** Whether the loss must be detected within a bounded time. If it is not, that is a violation. */
  readonly certain: boolean;
  /** Whether the disk must be wiped if the process exits before `latentMs` has elapsed. */
  readonly fragile: boolean;
}

type Phase = "latent" | "checking" | "wiped";

interface Recovery {
  readonly id: NodeId;
  readonly loss: DataLoss;
  readonly release: () => void;
  /** The node's incarnation when it lost data. */
  readonly incarnation: number;
  phase: Phase;
  sinceMs: number;
  /** The node rejected its data directory, so only a wipe helps. */
  rejected: boolean;
  /** A restart detected the corruption and the node entered probation. */
  suspected: boolean;
}

const POLL_INTERVAL_MS = 50;
/** A process that exited by itself is restarted after this many ms. */
const RESTART_MS = 200;
/** If a restart detects the corruption at all, it does so within this many ms. */
const CHECK_MS = 1_500;
/** How long a node with lost state may remain undetected while there is a leader. */
const DETECTED_WITHIN_MS = 20_000;

/** Supervises nodes from a loss of data until their readmission. */
export class RecoveryTracker {
  readonly violations: Violation[] = [];
  readonly #context: NemesisContext;
  readonly #recoveries = new Map<NodeId, Recovery>();

  constructor(context: NemesisContext) {
    this.#context = context;
  }

  get count(): number {
    return this.#recoveries.size;
  }

  /** Whether the node has lost data and has not been readmitted yet. */
  has(id: NodeId): boolean {
    return this.#recoveries.has(id);
  }

  /** Starts tracking a node. It keeps running if the loss is latent; otherwise it is restarted after `downMs`. */
  track(id: NodeId, loss: DataLoss, downMs: number): void {
    const { cluster, budget } = this.#context;
    const recovery: Recovery = {
      id,
      loss,
      release: budget.hold(id),
      incarnation: this.#incarnations.get(id) ?? 0,
      phase: loss.latentMs > 0 ? "latent" : "checking",
      sinceMs: cluster.world.nowMs,
      rejected: false,
      suspected: false,
    };
    this.#recoveries.set(id, recovery);
    if (cluster.hasGroups) this.#context.mayJoinAnyGroup = id;
    if (recovery.phase === "latent") this.#schedulePoll(recovery);
    else {
      this.#context.healLater(downMs, () => {
        this.#restart(recovery);
        this.#schedulePoll(recovery);
      });
    }
  }

  /**
   * Records the node's incarnation, and must be called before the fault. Returns false while the node is starting, in
   * which case the caller must skip the fault. The incarnation is unknown at that time, so the node would appear to be
   * readmitted as soon as it came up.
   *
   * With data groups, only one node may have lost data at a time, because the planner may put any two nodes into the
   * same group.
   */
  recordIncarnation(id: NodeId): boolean {
    if (this.#context.cluster.hasGroups && !this.#mayLoseData(id)) return false;
    const status = this.#context.cluster.replica(id)?.raft.status();
    if (status === undefined) return false;
    this.#incarnations.set(id, status.incarnation);
    return true;
  }

  #mayLoseData(id: NodeId): boolean {
    const context = this.#context;
    if (this.count > 0) return false;
    context.mayJoinAnyGroup = id;
    const isAllowed = context.budget.allows([id]);
    context.mayJoinAnyGroup = undefined;
    return isAllowed;
  }

  /** Starts tracking a node whose disk was wiped. */
  trackWiped(id: NodeId, downMs: number): void {
    this.track(id, { latentMs: 0, certain: true, fragile: false }, downMs);
    must(this.#recoveries.get(id), "the tracked node").phase = "wiped";
  }

  /** Returns whether an injected disk fault explains the node's exit, and if so arranges its restart. */
  explain(exit: FatalExit): boolean {
    const isDiskFailure =
      exit.reason.startsWith("storage: ") || exit.reason.startsWith("rejected: ");
    if (!isDiskFailure) return false;
    const recovery = this.#recoveries.get(exit.node);
    if (recovery !== undefined) {
      if (exit.reason.startsWith("rejected: ") && exit.reason !== "rejected: disk") {
        recovery.rejected = true;
      }
      return true;
    }
    if (exit.injected === 0) return false;
    this.#context.fail(exit.node, RESTART_MS, () => this.#context.restart(exit.node));
    return true;
  }

  readonly #incarnations = new Map<NodeId, number>();

  #schedulePoll(recovery: Recovery): void {
    this.#context.later(POLL_INTERVAL_MS, () => {
      if (!this.#poll(recovery)) this.#schedulePoll(recovery);
    });
  }

  /** Advances the recovery. Returns true once the node is readmitted. */
  #poll(recovery: Recovery): boolean {
    const { cluster } = this.#context;
    const { id, loss } = recovery;
    const forMs = cluster.world.nowMs - recovery.sinceMs;
    if (!cluster.isUp(id)) {
      if (forMs >= RESTART_MS) this.#handleExit(recovery);
      return false;
    }
    const isInProbation = cluster.replica(id)?.raft.status().probation === true;
    if (isInProbation && recovery.phase !== "latent") recovery.suspected = true;
    if (this.#isRecovered(recovery)) {
      this.#context.log(id, "readmitted");
      this.#recoveries.delete(id);
      this.#context.mayJoinAnyGroup = undefined;
      recovery.release();
      return true;
    }
    if (recovery.phase === "latent" && forMs >= loss.latentMs) {
      cluster.crash(id, "process");
      this.#enter(recovery, "checking");
    } else if (recovery.phase === "checking" && !this.#isDetected(recovery)) {
      this.#handleUndetected(recovery, forMs);
    }
    return false;
  }

  #handleExit(recovery: Recovery): void {
    const early = recovery.phase === "latent" && recovery.loss.fragile;
    if (recovery.rejected || early) this.#wipe(recovery);
    else if (recovery.phase === "latent") this.#enter(recovery, "checking");
    this.#restart(recovery);
  }

  /** Handles a node that is running and has not detected its loss. */
  #handleUndetected(recovery: Recovery, forMs: number): void {
    const { id, loss } = recovery;
    if (!loss.certain) {
      if (forMs < CHECK_MS) return;
      this.#context.cluster.crash(id, "process");
      this.#wipe(recovery);
      this.#restart(recovery);
      return;
    }
    if (forMs < DETECTED_WITHIN_MS) return;
    this.violations.push({
      checker: "nemesis",
      promise: "a node with lost state is detected",
      what: `node ${id} is still undetected ${forMs} ms after its old disk was restored`,
    });
    this.#context.cluster.crash(id, "process");
    this.#wipe(recovery);
    this.#restart(recovery);
  }

  #wipe(recovery: Recovery): void {
    this.#context.log(recovery.id, "the operator wipes the data directory");
    this.#context.cluster.wipe(recovery.id);
    recovery.rejected = false;
    this.#enter(recovery, "wiped");
  }

  #enter(recovery: Recovery, phase: Phase): void {
    recovery.phase = phase;
    recovery.sinceMs = this.#context.cluster.world.nowMs;
  }

  #restart(recovery: Recovery): void {
    recovery.sinceMs = this.#context.cluster.world.nowMs;
    this.#context.restart(recovery.id);
  }

  /** Whether the node was readmitted with a different incarnation than the one that lost data. */
  #isRecovered(recovery: Recovery): boolean {
    const status = this.#context.cluster.replica(recovery.id)?.raft.status();
    if (status === undefined) return recovery.phase === "wiped" && this.#isIgnored(recovery.id);
    if (recovery.phase === "latent") return false;
    if (!this.#context.isAdmitted(recovery.id)) return false;
    // A node that was removed and added in the meantime has a new incarnation but still has the corruption.
    if (!this.#isDetected(recovery)) return false;
    return status.incarnation !== recovery.incarnation || !this.#isMember(recovery.id);
  }

  /**
   * A cluster's only member ignores all other nodes, so a removed node with an empty disk cannot start until it is
   * added again. It must not count as faulty meanwhile, or the operator would never add it.
   */
  #isIgnored(id: NodeId): boolean {
    const leader = this.#context.leaderStatus();
    if (leader?.membershipCommitted !== true) return false;
    const { members, outgoing } = leader.membership;
    return members.length === 1 && outgoing.length === 0 && !this.#isMember(id);
  }

  #isMember(id: NodeId): boolean {
    const members = this.#context.leaderStatus()?.membership.members ?? [];
    return members.some((member) => member.id === id);
  }

  /**
   * Whether the loss counts as detected: the node is still starting, is or was in probation, or was wiped. For a stale
   * disk, a new incarnation or removal from the membership also counts. Corruption must have been reported by the node
   * itself.
   */
  #isDetected({ id, incarnation, loss, phase, suspected }: Recovery): boolean {
    const status = this.#context.cluster.replica(id)?.raft.status();
    if (status === undefined || status.probation || suspected || phase === "wiped") return true;
    return loss.certain && (status.incarnation !== incarnation || !this.#isMember(id));
  }
}
