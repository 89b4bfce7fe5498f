/**
 * Creates a node's data directory from a backup. Every node of the new cluster is restored from the same backup, so
 * the nodes start identical and need no consensus. The state is marked with the id of the backup, which keeps it apart
 * from all other data (see lineage-filter.ts), and cluster time advances by the time since the backup was taken.
 * A node restores group 0, and those data groups that the new layout places on it (see restored-layout.ts).
 *
 *     open -> chunks -> install -> load -> leases, mark and members -> checkpoint -> term and clock -> close
 */
import type { GroupId, MonotonicMs, NodeId, WallTimeMs } from "@kqueuey/base";
import { assert, ByteWriter, clusterTime, must } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type {
  CheckpointMeta,
  GroupStore,
  NodeStorage,
  SnapshotInstaller,
  StoragePorts,
  StoreDone,
  StoreFailure,
} from "@kqueuey/storage";
import { openNodeStorage } from "@kqueuey/storage";
import { describeFault, faultOf } from "../apply/replica-fault.ts";
import { writeAnchor } from "../clock/clock-anchor.ts";
import { eraOfPlacement, startOfEra } from "../layout/era.ts";
import {
  decodeLayout,
  encodeLayout,
  encodePlacement,
  type Layout,
  METADATA_GROUP,
} from "../layout/layout.ts";
import { initialMembership } from "../membership/bootstrap.ts";
import { BODY_FRAMING } from "../startup/body-framing.ts";
import { loadMachine } from "../startup/open-replica.ts";
import { encodeGroupMeta } from "../wire/group-meta.ts";
import { placeRestoredGroups, type RestoredNodes, restoredLayout } from "./restored-layout.ts";

/** The lowest directory format that has data groups. The node raises it to the level of the restored data. */
const FORMAT_WITH_DATA_GROUPS = 3;

/** The identity of the restored node, and the backup to restore. */
export interface DirectoryRestorerOptions {
  /** The 16-byte cluster id. */
  readonly clusterId: Uint8Array;
  readonly nodeId: NodeId;
  /** All nodes of the new cluster. */
  readonly members: readonly NodeId[];
  /** The manifest of group 0's snapshot. */
  readonly manifest: Uint8Array;
  /** The manifests of the data groups' snapshots, ordered by group, and the cluster's replication factor. */
  readonly dataGroups?: {
    readonly manifests: ReadonlyMap<GroupId, Uint8Array>;
    readonly replicas: number;
  };
  /** When the backup was taken. */
  readonly madeAtMs: WallTimeMs;
}

type Done = (failure: StoreFailure | undefined) => void;

const PUMP_BYTES = 1024 * 1024;
const BACKUP_ID_BYTES = 8;
const ANCHOR_WRITE_FAILED: StoreFailure = {
  code: "io",
  message:
    "could not write the backup's time to the clock anchor file: check whether the disk is full",
};
const GROUPS_MISMATCH: StoreFailure = {
  code: "io",
  message: "its snapshots do not match the list of groups that it contains: use another backup",
};

/** Restores one data directory. Call `begin`, then `accept` for each chunk of each of `groups`, then `finish`. */
export class DirectoryRestorer {
  /** The groups of which this node gets a replica. Group 0 is the first. */
  readonly groups: readonly GroupId[];
  readonly #options: DirectoryRestorerOptions;
  readonly #ports: StoragePorts;
  readonly #placed: RestoredNodes;
  readonly #installers = new Map<GroupId, SnapshotInstaller>();
  #storage: NodeStorage | undefined;
  /** The layout of the new cluster, once group 0 has been loaded. */
  #layout: Layout | undefined;
  #failed: Done | undefined;

  constructor(options: DirectoryRestorerOptions, ports: StoragePorts) {
    this.#options = options;
    this.#ports = ports;
    const { dataGroups, members, nodeId } = options;
    const ids = [...(dataGroups?.manifests.keys() ?? [])];
    this.#placed = placeRestoredGroups(ids, members, dataGroups?.replicas ?? 0);
    this.groups = [METADATA_GROUP, ...ids.filter((id) => this.#placed.get(id)?.includes(nodeId))];
  }

  /** Drives the storage layer. Call it about every 10 ms until `finish` completes. */
  tick(nowMs: MonotonicMs): void {
    // Advance the checkpoint before the tick, which would otherwise start a smaller step of its own.
    for (const group of this.groups) this.#storage?.group(group).pump(PUMP_BYTES);
    this.#storage?.tick(nowMs);
  }

  /** Starts the restore. It fails, and changes nothing, unless the directory is empty. */
  begin(done: Done): void {
    const { clusterId, nodeId, manifest, dataGroups } = this.#options;
    const config = {
      clusterId,
      nodeId,
      groups: this.groups,
      framing: BODY_FRAMING,
      onFailure: (failure: StoreFailure) => this.#failed?.(failure),
    };
    openNodeStorage(config, this.#ports, (opened) => {
      if (!opened.ok && opened.rejection.kind === "disk") {
        done(opened.rejection.failure);
        return;
      }
      if (!opened.ok || !opened.storage.fresh) {
        if (opened.ok) opened.storage.close(() => undefined);
        const message =
          "the directory is not empty: a backup can only be restored into an empty directory";
        done({ code: "io", message });
        return;
      }
      const { storage } = opened;
      this.#storage = storage;
      if (dataGroups !== undefined) storage.requireFormat(FORMAT_WITH_DATA_GROUPS);
      this.#forEachGroup(done, (group, next) => {
        storage.group(group).beginInstall(dataGroups?.manifests.get(group) ?? manifest, (begun) => {
          if (begun.ok) this.#installers.set(group, begun.value);
          next(begun.ok ? undefined : begun.failure);
        });
      });
    });
  }

  /** Stores one chunk of a group's snapshot. It is not accepted if it does not match the manifest. */
  accept(
    number: number,
    bytes: Uint8Array,
    done: StoreDone<{ readonly accepted: boolean }>,
    group: GroupId = METADATA_GROUP,
  ): void {
    must(this.#installers.get(group), "begin must be called first").accept(number, bytes, done);
  }

  /** Turns the stored chunks into a data directory from which a node can start. */
  finish(done: Done): void {
    const storage = must(this.#storage, "begin must be called first");
    let isDone = false;
    const end: Done = (failure) => {
      if (isDone) return;
      isDone = true;
      storage.close((closed) => done(failure ?? (closed.ok ? undefined : closed.failure)));
    };
    this.#failed = end;
    this.#forEachGroup(end, (group, next) => this.#install(storage.group(group), next));
  }

  /** Runs `step` for one group after another, until it fails. */
  #forEachGroup(done: Done, step: (group: GroupId, next: Done) => void, at = 0): void {
    const group = this.groups[at];
    if (group === undefined) {
      done(undefined);
      return;
    }
    step(group, (failure) => {
      if (failure === undefined) this.#forEachGroup(done, step, at + 1);
      else done(failure);
    });
  }

  #install(store: GroupStore, done: Done): void {
    must(this.#installers.get(store.group), "begin must be called first").install((installed) => {
      if (!installed.ok) {
        done(installed.failure);
        return;
      }
      loadMachine(
        store,
        (loaded) => {
          if (!("machine" in loaded)) done(loaded);
          else if (!this.#replaceLayout(store.group, loaded.machine)) done(GROUPS_MISMATCH);
          else this.#initializeGroup(store, loaded.machine, installed.value, done);
        },
        (caught) => {
          const fault = describeFault(faultOf(store.group, undefined, caught));
          done({
            code: "io",
            message: `${fault}; use the release that wrote this backup, or an earlier backup`,
          });
        },
      );
    });
  }

  /** Stores the new layout in group 0, or its own placement in a data group. Returns false if a group is missing. */
  #replaceLayout(group: GroupId, machine: QueueMachine): boolean {
    if (group !== METADATA_GROUP) {
      const placement = this.#layout?.groups.find(({ id }) => id === group);
      machine.replaceLayout(encodePlacement(must(placement, "the layout has every placed group")));
      return true;
    }
    const old = decodeLayout(machine.layout);
    if (old === undefined) return this.#placed.size === 0;
    this.#layout = restoredLayout(old, this.#placed);
    if (this.#layout !== undefined) machine.replaceLayout(encodeLayout(this.#layout));
    return this.#layout !== undefined;
  }

  #initializeGroup(
    store: GroupStore,
    machine: QueueMachine,
    { index, term }: CheckpointMeta,
    end: Done,
  ): void {
    const { members, nodeId, madeAtMs } = this.#options;
    const { group } = store;
    machine.endLeases();
    const membership = initialMembership(this.#placed.get(group) ?? members);
    machine.markRestored(this.#backupId(index));
    const own = must(
      membership.members.find(({ id }) => id === nodeId),
      "the restored node must be a member",
    );
    const meta = {
      index,
      term,
      membership: encodeGroupMeta({ membership: { index, membership }, recorded: [] }),
    };
    const begun = store.checkpoint(machine, meta, (made) => {
      if (!made.ok) {
        end(made.failure);
        return;
      }
      // The snapshot of a replica that a recovery had superseded is of an earlier era than its placement.
      const placement = this.#layout?.groups.find(({ id }) => id === group);
      const first = startOfEra(placement === undefined ? 0 : eraOfPlacement(placement)).term;
      const hardState = {
        term: first > term ? first : term,
        vote: 0 as const,
        incarnation: own.incarnation,
        commit: index,
      };
      store.append({ hardState, entries: [] }, (written) => {
        if (!written.ok) {
          end(written.failure);
          return;
        }
        const anchor = { term, clusterMs: clusterTime(machine.now), wallMs: madeAtMs };
        writeAnchor(this.#ports, { group, anchor }, (ok) =>
          end(ok ? undefined : ANCHOR_WRITE_FAILED),
        );
      });
    });
    assert(begun, "no other checkpoint may be running");
  }

  /** Identifies the restored state. The members are part of it, because nodes that disagree on them must not mix. */
  #backupId(index: number): string {
    const { digest } = this.#ports;
    const writer = new ByteWriter();
    writer.raw(digest(this.#options.manifest));
    for (const { id } of initialMembership(this.#options.members).members) writer.u16(id);
    const bytes = digest(writer.take()).subarray(0, BACKUP_ID_BYTES);
    return `${index}-${Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
  }
}
