/** Corrupts one of the files that a restart needs, under a running node that has no peer to repair it from. */
import { must, type NodeId, nodeId } from "@kqueuey/base";
import type { ClusterOptions } from "../../src/cluster/cluster.ts";
import { CorruptibleCluster, SMALL_FILES } from "./corruptible-cluster.ts";

/** The node whose files are corrupted. */
export const NODE: NodeId = nodeId(1);

/** A single node with a checkpoint, a body segment, and entries after the checkpoint. */
export class SingleNode extends CorruptibleCluster {
  readonly names: readonly string[];

  constructor(options: Partial<ClusterOptions> = {}) {
    const scrub = { delayMs: 0, intervalMs: 1_000 };
    super({ nodes: 1, namesMembers: true, scrub, sleeps: true, ...SMALL_FILES, ...options });
    this.names = [...this.compactOutOfWal(2), ...this.sendCoveredBacklog(), "late", "last"];
    this.cluster.world.runFor(6_000);
    this.send(this.names.slice(-2));
    this.cluster.world.runFor(300);
  }

  /** Flips a bit in every file that matches. A negative `at` counts from the end. */
  corruptFiles(pattern: RegExp, at: number): void {
    const disk = this.cluster.disk(NODE);
    const files = disk.files().filter(({ path }) => pattern.test(path));
    must(files[0], `a file that matches ${pattern.source}`);
    for (const { path, bytes } of files) disk.flipBit(path, at < 0 ? bytes + at : at, 3);
  }

  /** Cuts the power and restarts the node. Returns the messages that it then delivers. */
  namesAfterCrash(): readonly string[] {
    const { cluster } = this;
    cluster.crash(NODE, "power");
    cluster.start(NODE);
    const isBack = cluster.world.runUntil(() => cluster.leader() === NODE, 10_000);
    return isBack ? this.drain(1_000) : [];
  }
}
