/** Three nodes with a backlog, of which some have little room left. */
import { must, type NodeId } from "@kqueuey/base";
import type { ClusterOptions } from "../src/cluster/cluster.ts";
import { HurtCluster } from "./hurt-cluster.ts";

const SEGMENT_BYTES = 256 * 1024;
/** Half of it holds a checkpoint; all of it holds no backlog. */
const RESERVE_BYTES = 240 * 1024;
/** Each takes a block of the log: more than a node has made ahead. */
const SENDS = 400;
/** Virtual time after which a node that is not back never will be. */
const PATIENCE_MS = 60_000;

export class UnevenDisks {
  readonly hurt: HurtCluster;
  /** Messages so far. */
  sent = 0;

  constructor(seed: number, options: Partial<ClusterOptions> = {}) {
    this.hurt = new HurtCluster({
      seed,
      walSegmentBytes: SEGMENT_BYTES,
      reserveBytes: RESERVE_BYTES,
      ...options,
    });
    this.sendMany();
  }

  get leader(): NodeId {
    return must(this.hurt.cluster.leader(), "a leader");
  }

  get followers(): readonly [NodeId, NodeId] {
    const [one, other] = this.hurt.cluster.ids.filter((id) => id !== this.leader);
    return [must(one, "a follower"), must(other, "another")];
  }

  /** Leaves them less than a segment of the log takes. */
  fill(ids: readonly NodeId[]): void {
    for (const id of ids) {
      const disk = this.hurt.cluster.disk(id);
      const used = disk.files().reduce((sum, { bytes }) => sum + bytes, 0);
      disk.faults.capacityBytes = used + SEGMENT_BYTES / 2;
    }
  }

  /** Throws when they are refused for good. */
  sendMany(): void {
    for (let send = 0; send < SENDS; send++) {
      this.hurt.sendTogether(Array.from({ length: 4 }, () => `message-${this.sent++}`));
    }
  }

  /** It has all that the leader has, counts, and has room. */
  isBack(id: NodeId): boolean {
    const { cluster } = this.hurt;
    const leader = cluster.leader();
    const engine = cluster.process(id)?.engine;
    if (leader === undefined || engine === undefined) return false;
    const applied = (of: NodeId): number | undefined => cluster.replica(of)?.machine.appliedIndex;
    const isWell = !engine.isStorageFull && engine.unreadyReason() === undefined;
    return isWell && applied(id) === applied(leader);
  }

  comesBack(id: NodeId): boolean {
    return this.hurt.cluster.world.runUntil(() => this.isBack(id), PATIENCE_MS);
  }
}
