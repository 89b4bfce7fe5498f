/**
 * A test cluster with one extra data group whose placement the test controls. The planner is stopped, so it only
 * activates groups and confirms removals.
 */
import { ByteWriter, type GroupId, groupId, incarnation, must, nodeId } from "@kqueuey/base";
import { encodeSetLayout } from "@kqueuey/queue";
import type { RaftStatus } from "@kqueuey/raft";
import type { EngineReply, EngineRequest, GroupPlacement, Layout } from "@kqueuey/replica";
import { decodeFrame, encodeLayout } from "@kqueuey/replica/testing";
import { createOf, GROUP, QUEUE, WITH_GROUPS } from "../../../replica/test/engine-inputs.ts";
import { type Frame, ScriptedCluster } from "./scripted-cluster.ts";
import type { ScriptedNode } from "./scripted-node.ts";

const WAIT_MS = 60_000;

export class HostedGroup {
  readonly cluster: ScriptedCluster;
  readonly id: GroupId;
  /** The index of group 0 after which the placement was added. */
  readonly foundedAfter: number;

  /** Starts `size` nodes and founds a group with one queue on `nodes`, the first of which is the founder. */
  constructor(size: number, nodes: readonly number[]) {
    this.cluster = ScriptedCluster.stopped(size, WITH_GROUPS);
    for (const node of this.cluster.nodes) node.start();
    this.untilReady();
    this.id = groupId(this.layout.nextGroup);
    this.foundedAfter = must(
      this.cluster.leaderNode?.engine.replica(GROUP),
      "a leader",
    ).raft.lastIndex;
    this.addPlacement(nodes);
    this.until("the group is active", () => this.placement.state === "active");
    this.untilReady();
    this.call(createOf(QUEUE, "orders"));
  }

  /** The layout at the leader of group 0. */
  get layout(): Layout {
    return must(this.cluster.leaderNode?.engine.layout, "the layout");
  }

  get placement(): GroupPlacement {
    return must(
      this.layout.groups.find(({ id }) => id === this.id),
      "the placement",
    );
  }

  node(id: number): ScriptedNode {
    return this.cluster.nodeOf(id);
  }

  /** Returns the Raft status of a node's replica, or undefined if it has none. */
  status(node: number, group: GroupId = this.id): RaftStatus | undefined {
    return this.node(node).engine.replica(group)?.raft.status();
  }

  /** Sends a request to the group through the leader of group 0. */
  call(request: EngineRequest): EngineReply | undefined {
    return this.cluster.call(must(this.cluster.leaderNode, "a leader"), request, this.id);
  }

  /** Adds a placement in state `founding` with the next id. */
  addPlacement(nodes: readonly number[]): void {
    const { engine, id: node } = this.node(must(nodes[0], "a founder"));
    const boot = must(engine.groups.reportOf(node), "the founder's report").boot;
    const { groups, nextGroup } = this.layout;
    const placement: GroupPlacement = {
      id: groupId(nextGroup),
      epoch: 1,
      state: "founding",
      founder: { node, boot },
      nodes: nodes.map(nodeId),
      leaving: [],
      lastIncarnation: incarnation(0),
    };
    this.setLayout({ nextGroup: nextGroup + 1, groups: [...groups, placement] });
  }

  /** Starts moving the group to `ids`. */
  beginMove(ids: readonly number[]): void {
    const before = this.placement;
    const nodes = ids.map(nodeId);
    const leaving = before.nodes.filter((node) => !nodes.includes(node));
    const after = { ...before, nodes, leaving, epoch: before.epoch + 1 };
    this.setLayout({ groups: this.layout.groups.map((each) => (each === before ? after : each)) });
  }

  /** Moves the group to `ids`, and waits until the layout records the removal of the other nodes. */
  move(ids: readonly number[]): void {
    this.beginMove(ids);
    this.until("the move is complete", () => this.placement.leaving.length === 0);
  }

  setLayout(changes: Partial<Layout>): void {
    const version = this.layout.version + 1;
    const writer = new ByteWriter();
    encodeSetLayout(writer, encodeLayout({ ...this.layout, ...changes, version, isStopped: true }));
    const request = { kind: "command", command: writer.take() } as const;
    const reply = this.cluster.call(must(this.cluster.leaderNode, "a leader"), request);
    if (reply?.kind !== "outcome" || reply.outcome.kind !== "done")
      throw new Error(`the layout was not changed: ${JSON.stringify(reply)}`);
  }

  restart(id: number): void {
    this.node(id).kill();
    this.node(id).start();
  }

  /** Advances time until `condition` holds, and throws if it never does or a node fails. */
  until(what: string, condition: () => boolean): void {
    const holds = this.cluster.pass(WAIT_MS, condition);
    const fatal = this.cluster.nodes.flatMap(({ log }) => log.filter((it) => /^fatal/.test(it)));
    if (!holds || fatal.length > 0) throw new Error(`expected that ${what} ${fatal.join()}`);
  }

  untilReady(): void {
    this.until("all running nodes are ready", () =>
      this.cluster.nodes.every(({ isUp, engine }) => !isUp || engine.unreadyReason() === undefined),
    );
  }
}

/** Returns the group to which a frame between two replicas belongs, or undefined for any other frame. */
export function groupOf({ bytes }: Frame): GroupId | undefined {
  const frame = decodeFrame(bytes);
  if (frame?.kind === "raft") return frame.packets[0]?.group;
  return frame !== undefined && "group" in frame ? frame.group : undefined;
}
