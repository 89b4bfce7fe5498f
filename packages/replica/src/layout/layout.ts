/**
 * The layout: which data groups exist and which nodes hold their replicas. Group 0 stores the whole layout, and each
 * data group stores its own placement. See docs/internals/groups/placement.md.
 *
 *     layout     u8 version 1 · u8 replicas · u8 stopped · u16 next group · u16 count · placements
 *     placement  u16 group · u32 epoch · u8 state · u16 founder · u53 founder's boot · u32 last incarnation
 *                u8 count · nodes · u8 count · leaving nodes
 */
import type { GroupId, Incarnation, NodeId } from "@kqueuey/base";
import { ByteReader, ByteWriter, groupId, incarnation, nodeId } from "@kqueuey/base";
import type { StoredLayout } from "@kqueuey/queue";

/** The group that holds the cluster's metadata. Every node has a replica of it. */
export const METADATA_GROUP: GroupId = groupId(0);

/** Where the replicas of one data group belong. */
export interface GroupPlacement {
  readonly id: GroupId;
  /** Increases whenever `nodes` changes. It starts at 1. */
  readonly epoch: number;
  /** A group takes queues once it is active, which it becomes when all its first replicas vote. */
  readonly state: "founding" | "active";
  /** The only process that may create the group. */
  readonly founder: { readonly node: NodeId; readonly boot: number };
  /** The nodes that should vote, in order of preference for leadership. */
  readonly nodes: readonly NodeId[];
  /** The nodes that should not have a replica, but whose removal the group has not confirmed yet. */
  readonly leaving: readonly NodeId[];
  /**
   * The highest incarnation that the group had assigned when it last confirmed a removal. A replica with a higher
   * incarnation was admitted after this placement was written.
   */
  readonly lastIncarnation: Incarnation;
}

/** The data groups of a cluster. */
export interface Layout {
  /** Increases by 1 with every change. */
  readonly version: number;
  /** The replication factor. A cluster with fewer nodes has a replica on each of them. */
  readonly replicas: number;
  /** True if an operator has stopped the planner from moving replicas. */
  readonly isStopped: boolean;
  /** The id of the next new group. Lower ids are never used again. */
  readonly nextGroup: number;
  /** Ordered by id. */
  readonly groups: readonly GroupPlacement[];
}

const VERSION = 1;
const STATES: readonly GroupPlacement["state"][] = ["founding", "active"];

/** Encodes a layout for group 0's `setLayout` command. */
export function encodeLayout(layout: Layout): StoredLayout {
  const writer = new ByteWriter();
  writer.u8(VERSION);
  writer.u8(layout.replicas);
  writer.u8(layout.isStopped ? 1 : 0);
  writer.u16(layout.nextGroup);
  writer.u16(layout.groups.length);
  for (const placement of layout.groups) writePlacement(writer, placement);
  return { version: layout.version, bytes: writer.take() };
}

/** Decodes the layout that group 0 stores. Returns undefined if there is none or it is malformed. */
export function decodeLayout(stored: StoredLayout | undefined): Layout | undefined {
  if (stored === undefined) return undefined;
  const reader = new ByteReader(stored.bytes);
  if (reader.u8() !== VERSION) return undefined;
  const replicas = reader.u8();
  const isStopped = reader.u8() === 1;
  const nextGroup = reader.u16();
  const groups: GroupPlacement[] = [];
  for (let left = reader.u16(); left > 0; left--) {
    const placement = readPlacement(reader);
    if (placement === undefined) return undefined;
    groups.push(placement);
  }
  if (!reader.ok || reader.remaining > 0) return undefined;
  return { version: stored.version, replicas, isStopped, nextGroup, groups };
}

/** Encodes a placement for its own data group's `setLayout` command. */
export function encodePlacement(placement: GroupPlacement): StoredLayout {
  const writer = new ByteWriter();
  writer.u8(VERSION);
  writePlacement(writer, placement);
  return { version: placement.epoch, bytes: writer.take() };
}

/** Decodes the placement that a data group stores. Returns undefined if there is none or it is malformed. */
export function decodePlacement(stored: StoredLayout | undefined): GroupPlacement | undefined {
  if (stored === undefined) return undefined;
  const reader = new ByteReader(stored.bytes);
  const placement = reader.u8() === VERSION ? readPlacement(reader) : undefined;
  return reader.remaining === 0 ? placement : undefined;
}

/** Decodes group 0's layout only when it has changed. */
export class LayoutCache {
  #stored: StoredLayout | undefined;
  #layout: Layout | undefined;

  /** Returns the same object for as long as `stored` is the same object. */
  get(stored: StoredLayout | undefined): Layout | undefined {
    if (stored === this.#stored) return this.#layout;
    this.#stored = stored;
    this.#layout = decodeLayout(stored);
    return this.#layout;
  }
}

function writePlacement(writer: ByteWriter, placement: GroupPlacement): void {
  writer.u16(placement.id);
  writer.u32(placement.epoch);
  writer.u8(STATES.indexOf(placement.state));
  writer.u16(placement.founder.node);
  writer.u53(placement.founder.boot);
  writer.u32(placement.lastIncarnation);
  for (const nodes of [placement.nodes, placement.leaving]) {
    writer.u8(nodes.length);
    for (const node of nodes) writer.u16(node);
  }
}

function readPlacement(reader: ByteReader): GroupPlacement | undefined {
  const id = groupId(reader.u16());
  const epoch = reader.u32();
  const state = STATES[reader.u8()];
  const node = reader.u16();
  const boot = reader.u53();
  const lastIncarnation = incarnation(reader.u32());
  const nodes = readNodes(reader);
  const leaving = readNodes(reader);
  if (!reader.ok || state === undefined || id === METADATA_GROUP || node === 0) return undefined;
  const founder = { node: nodeId(node), boot };
  return { id, epoch, state, founder, nodes, leaving, lastIncarnation };
}

function readNodes(reader: ByteReader): NodeId[] {
  const nodes: NodeId[] = [];
  for (let left = reader.u8(); left > 0 && reader.ok; left--) {
    const node = reader.u16();
    if (node === 0) reader.fail();
    else nodes.push(nodeId(node));
  }
  return nodes;
}
