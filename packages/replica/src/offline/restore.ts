/**
 * Creates a node's data directory from a backup. Every node of the new cluster is restored from the same backup, so
 * the nodes start identical and need no consensus. The state is marked with the id of the backup, which keeps it apart
 * from all other data (see lineage-filter.ts), and cluster time advances by the time since the backup was taken.
 *
 *     open -> chunks -> install -> load -> leases, mark and members -> checkpoint -> term and clock -> close
 */
import type { MonotonicMs, NodeId, WallTimeMs } from "@kqueuey/base";
import { assert, ByteWriter, clusterTime, groupId, must } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { Membership } from "@kqueuey/raft";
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
import { writeAnchor } from "../clock/clock-anchor.ts";
import { initialMembership } from "../membership/bootstrap.ts";
import { BODY_FRAMING } from "../startup/body-framing.ts";
import { loadMachine } from "../startup/open-replica.ts";
import { encodeGroupMeta } from "../wire/group-meta.ts";

/** The identity of the restored node, and the backup to restore. */
export interface DirectoryRestorerOptions {
  /** The 16-byte cluster id. */
  readonly clusterId: Uint8Array;
  readonly nodeId: NodeId;
  /** All nodes of the new cluster. */
  readonly members: readonly NodeId[];
  readonly manifest: Uint8Array;
  /** When the backup was taken. */
  readonly madeAtMs: WallTimeMs;
}

type Done = (failure: StoreFailure | undefined) => void;

const GROUP = groupId(0);
const PUMP_BYTES = 1024 * 1024;
const BACKUP_ID_BYTES = 8;
const ANCHOR_WRITE_FAILED: StoreFailure = {
  code: "io",
  message:
    "could not write the backup's time to the clock anchor file: check whether the disk is full",
};

/** Restores one data directory. Call `begin`, then `accept` for each chunk, then `finish`. */
export class DirectoryRestorer {
  readonly #options: DirectoryRestorerOptions;
  readonly #ports: StoragePorts;
  #storage: NodeStorage | undefined;
  #installer: SnapshotInstaller | undefined;
  #failed: Done | undefined;

  constructor(options: DirectoryRestorerOptions, ports: StoragePorts) {
    this.#options = options;
    this.#ports = ports;
  }

  /** Drives the storage layer. Call it about every 10 ms until `finish` completes. */
  tick(nowMs: MonotonicMs): void {
    // Advance the checkpoint before the tick, which would otherwise start a smaller step of its own.
    this.#storage?.group(GROUP).pump(PUMP_BYTES);
    this.#storage?.tick(nowMs);
  }

  /** Starts the restore. It fails, and changes nothing, unless the directory is empty. */
  begin(done: Done): void {
    const { clusterId, nodeId, manifest } = this.#options;
    const config = {
      clusterId,
      nodeId,
      groups: [GROUP],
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
      this.#storage = opened.storage;
      opened.storage.group(GROUP).beginInstall(manifest, (begun) => {
        if (begun.ok) this.#installer = begun.value;
        done(begun.ok ? undefined : begun.failure);
      });
    });
  }

  /** Stores one chunk of the backup. It is not accepted if it does not match the manifest. */
  accept(number: number, bytes: Uint8Array, done: StoreDone<{ readonly accepted: boolean }>): void {
    must(this.#installer, "begin must be called first").accept(number, bytes, done);
  }

  /** Turns the stored chunks into a data directory from which a node can start. */
  finish(done: Done): void {
    const storage = must(this.#storage, "begin must be called first");
    const store = storage.group(GROUP);
    let isDone = false;
    const end: Done = (failure) => {
      if (isDone) return;
      isDone = true;
      storage.close((closed) => done(failure ?? (closed.ok ? undefined : closed.failure)));
    };
    this.#failed = end;
    must(this.#installer, "begin must be called first").install((installed) => {
      if (!installed.ok) {
        end(installed.failure);
        return;
      }
      loadMachine(store, (loaded) => {
        if ("machine" in loaded)
          this.#initializeCluster(store, loaded.machine, installed.value, end);
        else end(loaded);
      });
    });
  }

  #initializeCluster(
    store: GroupStore,
    machine: QueueMachine,
    { index, term }: CheckpointMeta,
    end: Done,
  ): void {
    const { members, nodeId, madeAtMs } = this.#options;
    machine.endLeases();
    const membership = initialMembership(members);
    machine.markRestored(this.#backupId(index, membership));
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
      const hardState = { term, vote: 0 as const, incarnation: own.incarnation, commit: index };
      store.append({ hardState, entries: [] }, (written) => {
        if (!written.ok) {
          end(written.failure);
          return;
        }
        const anchor = { term, clusterMs: clusterTime(machine.now), wallMs: madeAtMs };
        writeAnchor(this.#ports, { group: GROUP, anchor }, (ok) =>
          end(ok ? undefined : ANCHOR_WRITE_FAILED),
        );
      });
    });
    assert(begun, "no other checkpoint may be running");
  }

  /** Identifies the restored state. The members are part of it, because nodes that disagree on them must not mix. */
  #backupId(index: number, { members }: Membership): string {
    const { digest } = this.#ports;
    const writer = new ByteWriter();
    writer.raw(digest(this.#options.manifest));
    for (const { id } of members) writer.u16(id);
    const bytes = digest(writer.take()).subarray(0, BACKUP_ID_BYTES);
    return `${index}-${Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
  }
}
