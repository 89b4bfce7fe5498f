/**
 * Tracks nodes whose disk has lost or corrupted data. Each counts as faulty until the cluster has readmitted it. If a
 * restart does not detect the corruption, or the node rejects its data directory, the simulated operator wipes the
 * disk.
 */
import { must, type NodeId } from "@kqueuey/base";
import type { Violation } from "../checkers/checker.ts";
import type { Death } from "../cluster/cluster.ts";
import type { Ground } from "./context.ts";

/** Describes a loss of data on a node's disk. */
export interface Injury {
  /** How long the node keeps running before it is restarted to detect the corruption. 0 means that it is down now. */
  readonly lurksMs: number;
  /** Whether the loss must be detected within a bounded time. If it is not, that is a violation. */
  readonly certain: boolean;
  /** Whether the disk must be wiped if the process exits before `latentMs` has elapsed. */
  readonly fragile: boolean;
}

type Phase = "latent" | "checking" | "wiped";

interface Patient {
  readonly id: NodeId;
  readonly injury: Injury;
  readonly release: () => void;
  /** The node's incarnation when it lost data. */
  readonly incarnation: number;
  phase: Phase;
  sinceMs: number;
  /** The node rejected its data directory, so only a wipe helps. */
  refused: boolean;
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
export class Patients {
  readonly violations: Violation[] = [];
  readonly #ground: Ground;
  readonly #patients = new Map<NodeId, Patient>();

  constructor(ground: Ground) {
    this.#ground = ground;
  }

  get count(): number {
    return this.#patients.size;
  }

  /** Starts tracking a node. It keeps running if the loss is latent; otherwise it is restarted after `downMs`. */
  admit(id: NodeId, injury: Injury, downMs: number): void {
    const { cluster, budget } = this.#ground;
    const patient: Patient = {
      id,
      injury,
      release: budget.hold(id),
      incarnation: this.#incarnations.get(id) ?? 0,
      phase: injury.lurksMs > 0 ? "latent" : "checking",
      sinceMs: cluster.world.nowMs,
      refused: false,
      suspected: false,
    };
    this.#patients.set(id, patient);
    if (patient.phase === "latent") this.#schedulePoll(patient);
    else {
      this.#ground.mendLater(downMs, () => {
        this.#restart(patient);
        this.#schedulePoll(patient);
      });
    }
  }

  /**
   * Records the node's incarnation and must be called before the fault. Returns false while the node is starting: its
   * incarnation is then unknown, so it would appear readmitted as soon as it came up, and the fault must be skipped.
   */
  examine(id: NodeId): boolean {
    const status = this.#ground.cluster.replica(id)?.raft.status();
    if (status === undefined) return false;
    this.#incarnations.set(id, status.incarnation);
    return true;
  }

  /** Starts tracking a node whose disk was wiped. */
  admitWiped(id: NodeId, downMs: number): void {
    this.admit(id, { lurksMs: 0, certain: true, fragile: false }, downMs);
    must(this.#patients.get(id), "the tracked node").phase = "wiped";
  }

  /** Returns whether an injected disk fault explains the node's exit, and if so arranges its restart. */
  explain(death: Death): boolean {
    const aboutDisk = death.reason.startsWith("storage: ") || death.reason.startsWith("refused: ");
    if (!aboutDisk) return false;
    const patient = this.#patients.get(death.node);
    if (patient !== undefined) {
      if (death.reason.startsWith("refused: ") && death.reason !== "refused: disk") {
        patient.refused = true;
      }
      return true;
    }
    if (death.injected === 0) return false;
    this.#ground.fail(death.node, RESTART_MS, () => this.#ground.restart(death.node));
    return true;
  }

  readonly #incarnations = new Map<NodeId, number>();

  #schedulePoll(patient: Patient): void {
    this.#ground.later(POLL_INTERVAL_MS, () => {
      if (!this.#poll(patient)) this.#schedulePoll(patient);
    });
  }

  /** Advances the recovery. Returns true once the node is readmitted. */
  #poll(patient: Patient): boolean {
    const { cluster } = this.#ground;
    const { id, injury } = patient;
    const forMs = cluster.world.nowMs - patient.sinceMs;
    if (!cluster.isUp(id)) {
      if (forMs >= RESTART_MS) this.#handleExit(patient);
      return false;
    }
    const isInProbation = cluster.replica(id)?.raft.status().probation === true;
    if (isInProbation && patient.phase !== "latent") patient.suspected = true;
    if (this.#isRecovered(patient)) {
      this.#ground.log(id, "readmitted");
      this.#patients.delete(id);
      patient.release();
      return true;
    }
    if (patient.phase === "latent" && forMs >= injury.lurksMs) {
      cluster.crash(id, "process");
      this.#enter(patient, "checking");
    } else if (patient.phase === "checking" && !this.#isDetected(patient)) {
      this.#handleUndetected(patient, forMs);
    }
    return false;
  }

  #handleExit(patient: Patient): void {
    const early = patient.phase === "latent" && patient.injury.fragile;
    if (patient.refused || early) this.#wipe(patient);
    else if (patient.phase === "latent") this.#enter(patient, "checking");
    this.#restart(patient);
  }

  /** Handles a node that is running and has not detected its loss. */
  #handleUndetected(patient: Patient, forMs: number): void {
    const { id, injury } = patient;
    if (!injury.certain) {
      if (forMs < CHECK_MS) return;
      this.#ground.cluster.crash(id, "process");
      this.#wipe(patient);
      this.#restart(patient);
      return;
    }
    if (forMs < DETECTED_WITHIN_MS) return;
    this.violations.push({
      checker: "nemesis",
      promise: "a node with lost state is detected",
      what: `node ${id} is still undetected ${forMs} ms after its old disk was restored`,
    });
    this.#ground.cluster.crash(id, "process");
    this.#wipe(patient);
    this.#restart(patient);
  }

  #wipe(patient: Patient): void {
    this.#ground.log(patient.id, "the operator wipes the data directory");
    this.#ground.cluster.wipe(patient.id);
    patient.refused = false;
    this.#enter(patient, "wiped");
  }

  #enter(patient: Patient, phase: Phase): void {
    patient.phase = phase;
    patient.sinceMs = this.#ground.cluster.world.nowMs;
  }

  #restart(patient: Patient): void {
    patient.sinceMs = this.#ground.cluster.world.nowMs;
    this.#ground.restart(patient.id);
  }

  /** Whether the node was readmitted with a different incarnation than the one that lost data. */
  #isRecovered(patient: Patient): boolean {
    const status = this.#ground.cluster.replica(patient.id)?.raft.status();
    if (status === undefined || patient.phase === "latent") return false;
    if (!this.#ground.isTakenIn(patient.id)) return false;
    // A node that was removed and added in the meantime has a new incarnation but still has the corruption.
    if (!this.#isDetected(patient)) return false;
    return status.incarnation !== patient.incarnation || !this.#isMember(patient.id);
  }

  #isMember(id: NodeId): boolean {
    const members = this.#ground.leaderStatus()?.membership.members ?? [];
    return members.some((member) => member.id === id);
  }

  /**
   * Whether the node is still starting, is in probation, or has been readmitted by at least some nodes. A new
   * incarnation proves detection of a stale disk, but corruption must have been reported by the node itself.
   */
  #isDetected({ id, incarnation, injury, phase, suspected }: Patient): boolean {
    const status = this.#ground.cluster.replica(id)?.raft.status();
    if (status === undefined || status.probation || suspected || phase === "wiped") return true;
    return injury.certain && (status.incarnation !== incarnation || !this.#isMember(id));
  }
}
