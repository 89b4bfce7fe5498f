/**
 * The stores of the Raft groups in a data directory. Groups are opened at startup, and added and dropped while the node
 * runs. A drop has these steps:
 *
 * 1. The store stops, and its files are closed.
 * 2. The group's folder is durably renamed to `….dropped`. A crash before this leaves the group intact, and after it
 *    the next start completes the drop.
 * 3. A WAL record discards the group's log and hard state, which releases its share of the segments.
 * 4. The folder is durably deleted. Only then can the group be added again.
 */
import { assert, type GroupId, must } from "@kqueuey/base";
import type { GroupDeps } from "../api/group-deps.ts";
import type { RepairPeers } from "../api/repair-peers.ts";
import { SliceMemory } from "../bodies/entry-slices.ts";
import { groupFolder } from "../checkpoint/generation.ts";
import { GroupEngine } from "../group/group-engine.ts";
import { droppedFolder, GROUPS_FOLDER } from "../group/group-folders.ts";
import { type OpenContext, openGroup } from "../group/group-open.ts";
import { failureOf, runSteps, type StepDone } from "../io/files.ts";
import { RevocableDisk } from "../io/revocable-disk.ts";
import type { StoreDone, StoreFailure } from "../io/store-result.ts";

/** The pause before a drop is retried on a full disk. */
const RETRY_MS = 1_000;
const CLOSED: StoreFailure = { code: "closed", message: "the store was closed" };
const QUEUE_FULL: StoreFailure = { code: "no-space", message: "the WAL's queue is full" };

/** The dependencies that the stores of all groups share. */
export interface GroupStoresDeps extends Omit<GroupDeps, "group" | "peers" | "leadingChanged"> {
  readonly repairPeers: ((group: GroupId) => RepairPeers) | undefined;
}

/** Opens and drops the groups' stores. */
export class GroupStores {
  readonly #deps: GroupStoresDeps;
  readonly #engines = new Map<GroupId, GroupEngine>();
  readonly #sliceMemory = new SliceMemory();
  /** The disks of the open data groups. Group 0 is never dropped. */
  readonly #disks = new Map<GroupId, RevocableDisk>();
  /** The groups that are being opened or dropped. */
  readonly #changing = new Set<GroupId>();
  /** The dropped groups that continue from step 2 on a later tick. */
  #interrupted: GroupId[];
  #nowMs = 0;
  #retryAtMs = 0;
  #isStopped = false;

  /** `dropped` lists the groups whose drop an earlier process did not complete. */
  constructor(deps: GroupStoresDeps, dropped: readonly GroupId[]) {
    this.#deps = deps;
    this.#interrupted = [...dropped];
    for (const group of dropped) this.#changing.add(group);
  }

  /** A live view of the stores that may need data in the WAL. It includes a dropped store until step 2 is durable. */
  get engines(): ReadonlyMap<GroupId, GroupEngine> {
    return this.#engines;
  }

  isOpen(group: GroupId): boolean {
    return this.#engines.has(group) && !this.#changing.has(group);
  }

  /** Returns true if the group is open, or is being opened or dropped. */
  has(group: GroupId): boolean {
    return this.#engines.has(group) || this.#changing.has(group);
  }

  /** Opens a group's store, and creates its files if there are none. */
  open(group: GroupId, context: OpenContext, done: StoreDone<GroupEngine>): void {
    assert(!this.has(group), "a group is opened only once");
    this.#changing.add(group);
    const { repairPeers, disk, ...shared } = this.#deps;
    const revocable = group === 0 ? undefined : new RevocableDisk(disk);
    const deps: GroupDeps = {
      group,
      disk: revocable ?? disk,
      peers: repairPeers?.(group),
      leadingChanged: () => this.#divideCache(),
      ...shared,
    };
    openGroup(deps, context, (opened) => {
      this.#changing.delete(group);
      if (!opened.ok) {
        done(opened);
        return;
      }
      const engine = new GroupEngine(deps, opened.value, this.#sliceMemory);
      this.#engines.set(group, engine);
      if (revocable !== undefined) this.#disks.set(group, revocable);
      if (this.#isStopped) engine.stop();
      done(this.#isStopped ? { ok: false, failure: CLOSED } : { ok: true, value: engine });
    });
  }

  /** Stops an open store immediately, and deletes its data in the background. */
  drop(group: GroupId): void {
    const disk = must(this.#disks.get(group), "only an open data group can be dropped");
    const engine = must(this.#engines.get(group), "the group is open");
    this.#disks.delete(group);
    this.#changing.add(group);
    engine.setLeading(false);
    engine.stop();
    disk.revoke(() => this.#delete(group));
  }

  /** Continues the drops that a restart or a full disk interrupted. */
  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#divideCache();
    if (this.#interrupted.length === 0 || nowMs < this.#retryAtMs) return;
    const groups = this.#interrupted;
    this.#interrupted = [];
    for (const group of groups) this.#delete(group);
  }

  /** Stops every store, including those that are still being opened. */
  stop(): void {
    this.#isStopped = true;
    for (const engine of this.#engines.values()) engine.stop();
  }

  /** Runs steps 2 to 4 of a drop, each of which may be repeated. */
  #delete(group: GroupId): void {
    const { disk } = this.#deps;
    const folder = droppedFolder(group);
    const sync = (next: StepDone): void =>
      disk.syncDirectory(GROUPS_FOLDER, (synced) => next(failureOf(synced, GROUPS_FOLDER)));
    const rename = (next: StepDone): void =>
      disk.rename(groupFolder(group), folder, (renamed) => {
        const isRepeated = !renamed.ok && renamed.error.code === "not-found";
        next(isRepeated ? undefined : failureOf(renamed, folder));
      });
    const dropLog = (next: StepDone): void => this.#dropLog(group, next);
    const remove =
      (path: string) =>
      (next: StepDone): void =>
        disk.remove(path, (removed) => next(failureOf(removed, path)));
    // After a restart the folder has been renamed already. If the group was then being added again, a power loss may
    // also have left its new, empty folder.
    const first = this.#engines.has(group) ? rename : remove(groupFolder(group));
    runSteps([first, sync, dropLog, remove(folder), sync], (failure) => {
      if (failure === undefined) this.#changing.delete(group);
      else if (failure.code === "no-space") {
        this.#interrupted.push(group);
        this.#retryAtMs = this.#nowMs + RETRY_MS;
      } else if (failure.code !== "closed") this.#deps.failed(failure);
    });
  }

  #dropLog(group: GroupId, done: StepDone): void {
    this.#engines.delete(group);
    const admission = this.#deps.wal.append(group, { drop: true }, (result) =>
      done(result.ok ? undefined : { ...result.failure }),
    );
    // The WAL reports its own failure.
    if (admission !== "accepted") done(admission === "full" ? QUEUE_FULL : CLOSED);
  }

  /** Gives each group that this node leads an equal share of the entry cache, or more if the others leave it unused. */
  #divideCache(): void {
    const { cacheBytesMax } = this.#deps.limits;
    let leaders = 0;
    let unused = cacheBytesMax;
    for (const engine of this.#engines.values()) {
      if (!engine.isLeading) continue;
      leaders += 1;
      unused -= engine.entryCacheBytes;
    }
    const share = Math.floor(cacheBytesMax / leaders);
    for (const engine of this.#engines.values())
      if (engine.isLeading) engine.shareCache(Math.max(share, engine.entryCacheBytes + unused));
  }
}
