/** Replaces disks with older images of themselves or with empty disks, on one node or on each node in sequence. */
import { type NodeId, nodeId } from "@kqueuey/base";
import type { Membership } from "@kqueuey/raft";
import type { DiskImage } from "../disk/disk.ts";
import type { Ground } from "./context.ts";
import type { DisksInTurn, OldDisk, Strike } from "./fault.ts";
import type { Patients } from "./recovery-tracker.ts";

/** How long a node is down while its disk is replaced, in ms. */
const DOWN_MS = 50;
/** How often a rolling replacement checks whether it can proceed to the next node, in ms. */
const POLL_INTERVAL_MS = 20;

/** Takes disk images and later restores them. */
export class OldDisks {
  readonly #ground: Ground;
  readonly #patients: Patients;
  /** The images that each fault will restore, by node. */
  readonly #images = new Map<Strike, Map<NodeId, Image>>();

  constructor(ground: Ground, patients: Patients) {
    this.#ground = ground;
    this.#patients = patients;
  }

  /** Schedules the images that a fault needs to be taken `agoMs` before the fault. */
  prepare(strike: Strike): void {
    if (strike.kind !== "old-disk" && strike.kind !== "disks-in-turn") return;
    const ids = strike.kind === "old-disk" ? [nodeId(strike.node)] : this.#ground.cluster.ids;
    this.#ground.later(Math.max(0, strike.atMs - strike.agoMs), () => {
      const images = new Map<NodeId, Image>();
      for (const id of ids) {
        const image = this.#take(id);
        if (image !== undefined) images.set(id, image);
      }
      this.#images.set(strike, images);
    });
  }

  #take(id: NodeId): Image | undefined {
    const { cluster, budget } = this.#ground;
    const status = cluster.ids.includes(id) ? cluster.replica(id)?.raft.status() : undefined;
    if (status === undefined || status.probation || budget.isFailed(id)) return undefined;
    const { lastIndex, incarnation, membership } = status;
    return { image: cluster.image(id), lastIndex, incarnation, voters: votersOf(membership) };
  }

  putBack(strike: OldDisk): boolean {
    const id = nodeId(strike.node);
    if (this.#ground.victim({ ...strike, victim: id }) === undefined) return false;
    if (this.#patients.count > 0) return false;
    return this.#replace(strike, id, strike.lastsMs);
  }

  /**
   * Replaces each disk as soon as all nodes report ready, which tests that readiness implies being counted as a voter.
   */
  inTurn(strike: DisksInTurn): boolean {
    const { cluster, budget } = this.#ground;
    if (budget.failed > 0 || this.#patients.count > 0) return false;
    const untilMs = cluster.world.nowMs + strike.lastsMs;
    const waiting = [...cluster.ids];
    const poll = (): void => {
      if (this.#ground.isOver || cluster.world.nowMs > untilMs) return;
      if (cluster.ids.every((id) => this.#ground.isReady(id))) {
        const id = waiting[0];
        if (id === undefined) return;
        if (this.#replace(strike, id, DOWN_MS)) waiting.shift();
      }
      this.#ground.later(POLL_INTERVAL_MS, poll);
    };
    poll();
    return true;
  }

  #replace(strike: OldDisk | DisksInTurn, id: NodeId, downMs: number): boolean {
    const { cluster, budget } = this.#ground;
    // The voters may have changed since the fault began. With only two voters, neither may fail.
    if (!budget.allows([id])) return false;
    const isEmpty = strike.kind === "disks-in-turn" && strike.disk === "empty";
    const old = this.#images.get(strike)?.get(id);
    if (!isEmpty && (old === undefined || !this.#isDetectablyStale(id, old))) return false;
    if (!this.#patients.examine(id)) return false;
    cluster.crash(id, "power");
    if (isEmpty || old === undefined) {
      cluster.wipe(id);
      this.#patients.admitWiped(id, downMs);
      return true;
    }
    cluster.log(id, `disk restored to its state ${strike.agoMs} ms before the fault`);
    cluster.disk(id).restore(old.image);
    this.#patients.admit(id, { lurksMs: 0, certain: true, fragile: false }, downMs);
    return true;
  }

  /**
   * Whether the cluster can detect the image as stale. A majority that excludes the node must know of newer data, so
   * that every quorum contains such a witness. The same must hold for the voters in the image, which the restored node
   * will contact. Until then, the image is indistinguishable from the current disk.
   */
  #isDetectablyStale(id: NodeId, old: Image): boolean {
    const leader = this.#ground.leaderStatus();
    if (leader === undefined || leader.id === id) return false;
    return [votersOf(leader.membership), old.voters].every((voters) => {
      const witnesses = voters.filter((each) => each !== id && this.#isWitness(each, id, old));
      return witnesses.length > voters.length / 2;
    });
  }

  /** Whether `node` has applied a record showing that `id` acknowledged more than the image contains. */
  #isWitness(node: NodeId, id: NodeId, old: Image): boolean {
    const records = this.#ground.cluster.replica(node)?.raft.recordedMatches() ?? [];
    const record = records.find((each) => each.node === id);
    if (record === undefined) return false;
    // Acknowledgements from an earlier incarnation say nothing about this one.
    if (record.incarnation !== old.incarnation) return record.incarnation > old.incarnation;
    return record.match > old.lastIndex;
  }
}

interface Image {
  readonly image: DiskImage;
  readonly lastIndex: number;
  readonly incarnation: number;
  /** The voters at the time of the image. */
  readonly voters: readonly NodeId[];
}

/** Returns no voters during joint consensus, when there are two majorities. */
function votersOf(membership: Membership): readonly NodeId[] {
  if (membership.outgoing.length > 0) return [];
  return membership.members.filter(({ role }) => role === "voter").map(({ id }) => id);
}
