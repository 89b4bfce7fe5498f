/** Replaces disks with older images of themselves or with empty disks, on one node or on each node in sequence. */
import { type GroupId, type NodeId, nodeId } from "@kqueuey/base";
import type { Membership } from "@kqueuey/raft";
import type { DiskImage } from "../disk/disk.ts";
import type { Fault, OldDisk, RollingDiskReplacement } from "../faults/fault.ts";
import type { NemesisContext } from "./context.ts";
import type { RecoveryTracker } from "./recovery-tracker.ts";

/** How long a node is down while its disk is replaced, in ms. */
const DOWN_MS = 50;
/** How often a rolling replacement checks whether it can proceed to the next node, in ms. */
const POLL_INTERVAL_MS = 20;

/** Takes disk images and later restores them. */
export class DiskReplacer {
  readonly #context: NemesisContext;
  readonly #recoveries: RecoveryTracker;
  /** The images that each fault will restore, by node. */
  readonly #images = new Map<Fault, Map<NodeId, Image>>();

  constructor(context: NemesisContext, recoveries: RecoveryTracker) {
    this.#context = context;
    this.#recoveries = recoveries;
  }

  /** Schedules the images that a fault needs to be taken `agoMs` before the fault. */
  prepare(fault: Fault): void {
    if (fault.kind !== "old-disk" && fault.kind !== "rolling-disk-replacement") return;
    const ids = fault.kind === "old-disk" ? [nodeId(fault.node)] : this.#context.cluster.ids;
    this.#context.later(Math.max(0, fault.atMs - fault.agoMs), () => {
      const images = new Map<NodeId, Image>();
      for (const id of ids) {
        const image = this.#take(id);
        if (image !== undefined) images.set(id, image);
      }
      this.#images.set(fault, images);
    });
  }

  #take(id: NodeId): Image | undefined {
    const { cluster, budget } = this.#context;
    const status = cluster.ids.includes(id) ? cluster.replica(id)?.raft.status() : undefined;
    if (status === undefined || status.probation || budget.isFailed(id)) return undefined;
    const replicas = [...(cluster.process(id)?.engine.replicas() ?? [])].map(({ group, raft }) => {
      const { lastIndex, incarnation, membership } = raft.status();
      return { group, lastIndex, incarnation, voters: votersOf(membership) };
    });
    return { image: cluster.image(id), replicas };
  }

  rollBack(fault: OldDisk): boolean {
    const id = nodeId(fault.node);
    if (this.#context.victim({ ...fault, victim: id }) === undefined) return false;
    if (this.#recoveries.count > 0) return false;
    return this.#replace(fault, id, fault.durationMs);
  }

  /**
   * Replaces the nodes' disks one after another, each as soon as all nodes report ready. This tests that a node reports
   * ready only once it counts as a voter again.
   */
  replaceInSequence(fault: RollingDiskReplacement): boolean {
    const { cluster, budget } = this.#context;
    if (budget.failed > 0 || this.#recoveries.count > 0) return false;
    const untilMs = cluster.world.nowMs + fault.durationMs;
    const waiting = [...cluster.ids];
    const poll = (): void => {
      if (this.#context.isFinished || cluster.world.nowMs > untilMs) return;
      if (cluster.ids.every((id) => this.#context.isReady(id))) {
        const id = waiting[0];
        if (id === undefined) return;
        if (this.#replace(fault, id, DOWN_MS)) waiting.shift();
      }
      this.#context.later(POLL_INTERVAL_MS, poll);
    };
    poll();
    return true;
  }

  #replace(fault: OldDisk | RollingDiskReplacement, id: NodeId, downMs: number): boolean {
    const { cluster, budget } = this.#context;
    // The voters may have changed since the fault began. With only two voters, neither may fail.
    if (!budget.allows([id])) return false;
    const isEmpty = fault.kind === "rolling-disk-replacement" && fault.disk === "empty";
    const old = this.#images.get(fault)?.get(id);
    const isDetectable = old?.replicas.every((each) => this.#isDetectablyStale(id, each)) === true;
    if (!isEmpty && !isDetectable) return false;
    if (!this.#recoveries.recordIncarnation(id)) return false;
    cluster.crash(id, "power");
    if (isEmpty || old === undefined) {
      cluster.wipe(id);
      this.#recoveries.trackWiped(id, downMs);
      return true;
    }
    cluster.log(id, `disk restored to its state ${fault.agoMs} ms before the fault`);
    cluster.disk(id).restore(old.image);
    this.#recoveries.track(id, { latentMs: 0, certain: true, fragile: false }, downMs);
    return true;
  }

  /**
   * Whether a group can detect its replica as stale. A majority of the voters, not counting the node itself, must
   * know that the node once had newer data, so that every quorum contains such a witness. This must hold for the
   * current voters and for the voters in the image, which the restored node will contact. Otherwise the image is
   * indistinguishable from the current disk.
   */
  #isDetectablyStale(id: NodeId, old: ReplicaImage): boolean {
    const leader = this.#context.leaderStatus(old.group);
    if (leader === undefined || leader.id === id) return false;
    return [votersOf(leader.membership), old.voters].every((voters) => {
      const witnesses = voters.filter((each) => each !== id && this.#isWitness(each, id, old));
      return witnesses.length > voters.length / 2;
    });
  }

  /** Whether `node` has applied a record showing that `id` acknowledged more than the image contains. */
  #isWitness(node: NodeId, id: NodeId, old: ReplicaImage): boolean {
    const records = this.#context.cluster.replica(node, old.group)?.raft.recordedMatches() ?? [];
    const record = records.find((each) => each.node === id);
    if (record === undefined) return false;
    // Acknowledgements from an earlier incarnation say nothing about this one.
    if (record.incarnation !== old.incarnation) return record.incarnation > old.incarnation;
    return record.match > old.lastIndex;
  }
}

interface Image {
  readonly image: DiskImage;
  readonly replicas: readonly ReplicaImage[];
}

/** The state of one replica in a disk image. */
interface ReplicaImage {
  readonly group: GroupId;
  readonly lastIndex: number;
  readonly incarnation: number;
  /** The group's voters at the time when this copy of the disk was taken. */
  readonly voters: readonly NodeId[];
}

/** Returns no voters during joint consensus, when there are two majorities. */
function votersOf(membership: Membership): readonly NodeId[] {
  if (membership.outgoing.length > 0) return [];
  return membership.members.filter(({ role }) => role === "voter").map(({ id }) => id);
}
