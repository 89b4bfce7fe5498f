/** A three-node cluster with a backlog, in which selected disks can be made almost full. */
import { must, type NodeId } from "@kqueuey/base";
import type { ClusterOptions } from "../../src/cluster/cluster.ts";
import { CorruptibleCluster } from "./corruptible-cluster.ts";

export const SEGMENT_BYTES: number = 256 * 1024;
/**
 * The disk space that each node holds in reserve. Half of it is enough for a checkpoint, but all of it is too small for
 * the backlog.
 */
const RESERVE_BYTES = 240 * 1024;
/** Together the sends need more than a node has preallocated. */
const SENDS = 100;
/** Four messages with such names almost fill four WAL blocks, so compaction cannot make room for the backlog. */
const NAME_LENGTH = 3_950;
/** A node that stays this many entries behind for this long has no space for them. */
const LAG_ENTRIES = 2;
const STUCK_MS = 3_000;
/** The virtual time within which a node must recover. */
const TIMEOUT_MS = 60_000;

/** Starts the cluster and fills its queue with a backlog. */
export class UnevenDisks {
  readonly fixture: CorruptibleCluster;
  /** The number of messages sent so far. */
  sent = 0;

  constructor(seed: number, options: Partial<ClusterOptions> = {}) {
    this.fixture = new CorruptibleCluster({
      seed,
      walSegmentBytes: SEGMENT_BYTES,
      reserveBytes: RESERVE_BYTES,
      ...options,
    });
    this.sendMany();
  }

  get leader(): NodeId {
    return must(this.fixture.cluster.leader(), "a leader");
  }

  get followers(): readonly [NodeId, NodeId] {
    const [one, other] = this.fixture.cluster.ids.filter((id) => id !== this.leader);
    return [must(one, "a follower"), must(other, "another")];
  }

  /** Leaves these nodes with less free space than one WAL segment. */
  fill(ids: readonly NodeId[]): void {
    for (const id of ids) this.fixture.cluster.disk(id).leaveFree(SEGMENT_BYTES / 2);
  }

  /** Sends a large backlog. Throws if the sends keep being rejected. */
  sendMany(): void {
    for (let send = 0; send < SENDS; send++) this.#sendFour();
  }

  /** Fills the node's disk, and sends until the node is a few entries behind and stays there. */
  fallBehind(id: NodeId): void {
    this.fill([id]);
    for (let send = 0; this.lagOf(id) < LAG_ENTRIES; send++) {
      if (send === 2 * SENDS) throw new Error(`node ${id} did not fall behind`);
      this.#sendFour();
      this.fixture.cluster.world.runUntil(() => this.lagOf(id) === 0, STUCK_MS);
    }
  }

  /** Returns how many entries the node has applied fewer than the leader. */
  lagOf(id: NodeId): number {
    const applied = (of: NodeId): number =>
      this.fixture.cluster.replica(of)?.machine.appliedIndex ?? 0;
    return applied(this.leader) - applied(id);
  }

  #sendFour(): void {
    this.fixture.sendTogether(
      Array.from({ length: 4 }, () => `message-${this.sent++}`.padEnd(NAME_LENGTH, "-")),
    );
  }

  /** Whether the node has caught up with the leader, is ready and has free space. */
  isRecovered(id: NodeId): boolean {
    const { cluster } = this.fixture;
    const leader = cluster.leader();
    const engine = cluster.process(id)?.engine;
    if (leader === undefined || engine === undefined) return false;
    const applied = (of: NodeId): number | undefined => cluster.replica(of)?.machine.appliedIndex;
    const isHealthy = !engine.isStorageFull && engine.unreadyReason() === undefined;
    return isHealthy && applied(id) === applied(leader);
  }

  recovers(id: NodeId): boolean {
    return this.fixture.cluster.world.runUntil(() => this.isRecovered(id), TIMEOUT_MS);
  }
}
