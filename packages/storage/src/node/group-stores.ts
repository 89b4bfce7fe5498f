/** The stores of the Raft groups in a data directory. Groups are opened at startup, and added while the node runs. */
import { assert, type GroupId } from "@kqueuey/base";
import type { GroupDeps } from "../group/group-deps.ts";
import { GroupEngine } from "../group/group-engine.ts";
import { type OpenContext, openGroup } from "../group/group-open.ts";
import type { RepairPeers } from "../repair/repair-peers.ts";
import type { StoreDone } from "../store-types.ts";

/** The dependencies that the stores of all groups share. */
export interface GroupStoresDeps extends Omit<GroupDeps, "group" | "peers"> {
  readonly repairPeers: ((group: GroupId) => RepairPeers) | undefined;
}

/** Opens the groups' stores and keeps track of them. */
export class GroupStores {
  readonly #deps: GroupStoresDeps;
  readonly #engines = new Map<GroupId, GroupEngine>();
  readonly #opening = new Set<GroupId>();
  #isStopped = false;

  constructor(deps: GroupStoresDeps) {
    this.#deps = deps;
  }

  /** A live view of the open stores. */
  get engines(): ReadonlyMap<GroupId, GroupEngine> {
    return this.#engines;
  }

  /** Returns true if the group is open or is being opened. */
  has(group: GroupId): boolean {
    return this.#engines.has(group) || this.#opening.has(group);
  }

  /** Opens a group's store, and creates its files if there are none. */
  open(group: GroupId, context: OpenContext, done: StoreDone<GroupEngine>): void {
    assert(!this.has(group), "a group is opened only once");
    this.#opening.add(group);
    const { repairPeers, ...shared } = this.#deps;
    const deps: GroupDeps = { group, peers: repairPeers?.(group), ...shared };
    openGroup(deps, context, (opened) => {
      this.#opening.delete(group);
      if (!opened.ok) {
        done(opened);
        return;
      }
      const engine = new GroupEngine(deps, opened.value);
      this.#engines.set(group, engine);
      if (!this.#isStopped) done({ ok: true, value: engine });
      else {
        engine.stop();
        done({ ok: false, failure: { code: "closed", message: "the store was closed" } });
      }
    });
  }

  /** Stops every store, including those that are still being opened. */
  stop(): void {
    this.#isStopped = true;
    for (const engine of this.#engines.values()) engine.stop();
  }
}
