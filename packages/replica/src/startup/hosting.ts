/**
 * Opens and drops this node's replicas of data groups as its copy of the layout requires. See
 * docs/internals/groups/replicas.md.
 *
 * The copy may be arbitrarily old, for example while the node replays group 0's log after a restart. Every decision
 * here must therefore be safe for any layout that was ever committed.
 */
import type { GroupId, Incarnation, MonotonicMs, NodeId, Term } from "@kqueuey/base";
import type { GroupStore, NodeStorage, StoreFailure } from "@kqueuey/storage";
import type { NodeEvents } from "../api/node-config.ts";
import { eraOfPlacement, eraOfTerm } from "../layout/era.ts";
import { type GroupPlacement, type Layout, METADATA_GROUP } from "../layout/layout.ts";

/** The pause after the disk was too full to create a group's files. */
const RETRY_MS = 1_000;

/** The node's open replicas. */
export interface HostedReplicas {
  values(): Iterable<{
    readonly group: GroupId;
    readonly raft: { status(): { readonly incarnation: Incarnation } };
  }>;
  /** Returns the replicas that no longer run, because their groups have been recovered without them. */
  superseded(): Iterable<{ readonly group: GroupId }>;
  /** Returns the replicas that a bug has stopped, or that are suspended for lack of memory. */
  inactive(): Iterable<{
    readonly group: GroupId;
    readonly term: Term;
    readonly incarnation: Incarnation;
  }>;
  /** Returns the number of voters that the leader of a group's current era reports, or 0 if there is no leader. */
  voterCount(group: GroupId): number;
  /** Stops a replica and ends its requests. */
  remove(group: GroupId): void;
}

/** The collaborators of {@link Hosting}. */
export interface HostingDeps {
  readonly id: NodeId;
  readonly replicas: HostedReplicas;
  /** Loads the replica from its store. The founder first writes the group's initial membership. */
  load(store: GroupStore, isFounder: boolean): void;
  storeFailed(what: StoreFailure): void;
  /** Schedules a task for the engine's next run. */
  later(task: () => void): void;
  readonly log: NodeEvents["log"];
}

/** Makes the node's replicas follow the layout. */
export class Hosting {
  readonly #deps: HostingDeps;
  #retryAtMs = 0;

  constructor(deps: HostingDeps) {
    this.#deps = deps;
  }

  /** Starts the changes that the layout requires. */
  tick(storage: NodeStorage, layout: Layout, nowMs: MonotonicMs): void {
    const { id, replicas } = this.#deps;
    for (const { group, raft } of replicas.values()) {
      if (!mayDrop(layout, { group, node: id }, () => raft.status().incarnation)) continue;
      this.#drop(storage, group);
    }
    const superseded = [...replicas.superseded()];
    // An inactive replica keeps its data for as long as a running one would.
    for (const { group, term, incarnation } of replicas.inactive()) {
      if (isOfEarlierEra(layout, group, term)) superseded.push({ group });
      else if (mayDrop(layout, { group, node: id }, () => incarnation)) this.#drop(storage, group);
    }
    // If the recovery fails, a superseded replica may be the last copy. It stays until the new era has two, unless
    // this node is to hold one of them.
    for (const { group } of superseded) {
      const isListed = layout.groups.some((each) => each.id === group && each.nodes.includes(id));
      if (replicas.voterCount(group) >= (isListed ? 1 : 2)) this.#drop(storage, group);
    }
    if (nowMs < this.#retryAtMs) return;
    for (const placement of layout.groups) {
      if (!placement.nodes.includes(id) || !storage.canAddGroup(placement.id)) continue;
      const isFounder = mayFound(placement, { node: id, boot: storage.boot });
      this.#open(storage, { group: placement.id, isFounder }, nowMs);
    }
  }

  #drop(storage: NodeStorage, group: GroupId): void {
    this.#deps.replicas.remove(group);
    storage.dropGroup(group);
    this.#deps.log("info", "replica.dropped", { group });
  }

  #open(
    storage: NodeStorage,
    { group, isFounder }: { readonly group: GroupId; readonly isFounder: boolean },
    nowMs: MonotonicMs,
  ): void {
    const deps = this.#deps;
    storage.addGroup(group, (result) =>
      deps.later(() => {
        if (result.ok) {
          deps.log("info", isFounder ? "group.founded" : "replica.added", { group });
          deps.load(result.value, isFounder);
        } else {
          this.#retryAtMs = nowMs + RETRY_MS;
          deps.storeFailed(result.failure);
        }
      }),
    );
  }
}

/** Returns true if the data group once had a placement, which was deleted. Its id is never used again. */
export function isAbandoned(layout: Layout | undefined, group: GroupId): boolean {
  if (layout === undefined || group === METADATA_GROUP) return false;
  return group < layout.nextGroup && !layout.groups.some(({ id }) => id === group);
}

function isOfEarlierEra(layout: Layout, group: GroupId, term: Term): boolean {
  return layout.groups.some((each) => each.id === group && eraOfTerm(term) < eraOfPlacement(each));
}

/** Returns true if the layout proves that the group no longer needs this replica. */
function mayDrop(
  layout: Layout,
  { group, node }: { readonly group: GroupId; readonly node: NodeId },
  ownIncarnation: () => Incarnation,
): boolean {
  const placement = layout.groups.find(({ id }) => id === group);
  if (placement === undefined) return isAbandoned(layout, group);
  if (placement.nodes.includes(node) || placement.leaving.includes(node)) return false;
  // A replica with a higher incarnation was admitted after this placement was written.
  return placement.lastIncarnation >= ownIncarnation();
}

/**
 * Returns true if this process may create the group as its only voter. A later process of the same node may not,
 * because it cannot know whether the group has already been created on a disk that was since lost.
 */
function mayFound({ state, founder }: GroupPlacement, self: GroupPlacement["founder"]): boolean {
  return state === "founding" && founder.node === self.node && founder.boot === self.boot;
}
