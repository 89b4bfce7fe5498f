/**
 * The environment of the Raft test scripts: nodes, messages in flight and a manual clock. commands.ts has a handler for
 * each script command, and events are recorded in the format of describe.ts.
 */
import { type MonotonicMs, monotonic, must, type NodeId, nodeId, Prng } from "@kqueuey/base";
import {
  bootstrapMembership,
  describeMessage,
  describeReady,
  type RaftConfig,
  raftConfig,
} from "../src/index.ts";
import type { RaftMessage } from "../src/message.ts";
import { SafetyChecker } from "./safety-checker.ts";
import { type Checkpoint, createDisk, type Disk, SimNode } from "./sim-node.ts";

/** Selects messages in flight. An omitted field matches every message. */
export interface MessageFilter {
  readonly from?: NodeId | undefined;
  readonly to?: NodeId | undefined;
  readonly kind?: string | undefined;
}

export class InteractionEnv {
  readonly nodes = new Map<NodeId, SimNode>();
  readonly backups = new Map<NodeId, Disk>();
  /** The snapshots that a leader has requested and the script has not yet completed, by recipient. */
  readonly snapshots = new Map<
    NodeId,
    { readonly from: NodeId; readonly checkpoint: Checkpoint }
  >();
  readonly partitioned = new Set<NodeId>();
  /** Checks the safety properties during every script. */
  readonly checker = new SafetyChecker();
  inFlight: RaftMessage[] = [];
  nowMs = 10_000;
  /** The offset of each node's clock from the shared clock. */
  readonly #ahead = new Map<NodeId, number>();
  /** If true, writes complete only on a `persist` command. Otherwise they complete immediately. */
  manualWrites = false;
  #notes: string[] = [];
  #quiet = false;

  /** Creates voters 1 to `voters`, and blank nodes that can be added later. */
  create(
    voters: number,
    blank: readonly NodeId[],
    overrides: Partial<Omit<RaftConfig, "id">>,
  ): void {
    const ids = Array.from({ length: voters }, (_, at) => nodeId(at + 1));
    for (const id of [...ids, ...blank]) {
      const disk = createDisk(
        blank.includes(id) ? undefined : bootstrapMembership(ids),
        id * 1_000,
      );
      const options = { config: raftConfig(id, overrides), disk, random: new Prng(id) };
      const node = new SimNode(options, {
        onReady: (_, ready) => {
          this.checker.onReady(node, ready);
          for (const line of describeReady(ready)) {
            if (!line.startsWith("send n")) this.note(`n${id} ${line}`);
          }
        },
        onSend: (_, message) => this.inFlight.push(message),
        onApply: (_, entry) => this.checker.onApply(node, entry),
        onRead: (_, read) => this.checker.onRead(node, read),
      });
      this.nodes.set(id, node);
      node.start(this.nowMs, 100);
    }
    this.takeNotes();
  }

  node(id: NodeId): SimNode {
    return must(this.nodes.get(id), `there is no n${id}`);
  }

  note(line: string): void {
    if (!this.#quiet) this.#notes.push(line);
  }

  setQuiet(quiet: boolean): void {
    this.#quiet = quiet;
  }

  /** Returns and clears the recorded events. */
  takeNotes(): string {
    const notes = this.#notes.join("\n");
    this.#notes = [];
    return notes;
  }

  /** Returns the time on the node's clock. */
  clockOf(node: SimNode): MonotonicMs {
    return monotonic(this.nowMs + (this.#ahead.get(node.id) ?? 0));
  }

  /** Advances only this node's clock. */
  advanceClockOf(node: SimNode, ms: number): void {
    this.#ahead.set(node.id, (this.#ahead.get(node.id) ?? 0) + ms);
  }

  /** Processes the node's pending work and completes its writes. */
  settle(node: SimNode): void {
    node.process();
    while (!this.manualWrites && node.pending.length > 0) node.finishWrite();
    for (const request of node.snapshotRequests.splice(0)) {
      node.checkpoint();
      this.snapshots.set(request.to, { from: node.id, checkpoint: node.disk.checkpoint });
    }
  }

  settleAll(): void {
    for (const node of this.nodes.values()) this.settle(node);
  }

  matching(filter: MessageFilter): RaftMessage[] {
    return this.inFlight.filter(
      (message) =>
        (filter.from ?? message.from) === message.from &&
        (filter.to ?? message.to) === message.to &&
        (filter.kind ?? message.kind) === message.kind,
    );
  }

  remove(messages: readonly RaftMessage[]): void {
    const gone = new Set(messages);
    this.inFlight = this.inFlight.filter((message) => !gone.has(message));
  }

  /** Delivers `message`, or drops it if either end is partitioned or the recipient is down. */
  deliver(message: RaftMessage): void {
    this.remove([message]);
    const node = this.nodes.get(message.to);
    if (this.partitioned.has(message.from) || this.partitioned.has(message.to) || !node?.alive)
      return;
    this.note(describeMessage(message));
    node.raft?.step(this.clockOf(node), message);
    this.settle(node);
  }

  /** Delivers messages until none are in flight. */
  stabilize(): void {
    for (let step = 0; step < 10_000; step++) {
      const message = this.inFlight[0];
      if (message === undefined) return;
      this.deliver(message);
    }
    throw new Error("the group did not stabilize");
  }
}
