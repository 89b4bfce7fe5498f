/**
 * The invariants of checkpoints and snapshots. See group/replica-snapshots.ts and the snapshot folder.
 *
 * - Applying is suspended exactly while a state is being installed or loaded. No entry is applied and no checkpoint
 *   begins during an installation, and a refounded replica installs nothing.
 * - A checkpoint holds only applied entries, and the Raft log continues where it ends.
 * - An incoming transfer always has between one chunk and a full window outstanding, until it is installed.
 * - Every follower for which Raft awaits a snapshot has a transfer, and a step-down ends the leader's transfers.
 */
import type { QueueMachine } from "@kqueuey/queue";
import type { Replica } from "../group/replica.ts";
import type { SnapshotInternals } from "../group/replica-snapshots.ts";
import { type Transfer, WINDOW_CHUNKS } from "../snapshot/incoming-snapshot.ts";

/** Raft's status is costly to build and a missing transfer stays missing, so most checks do not read the status. */
const STATUS_EVERY_CHECKS = 16;

const NO_TRANSFERS: readonly object[] = [];

/** The state of a replica at the last check during an installation. */
interface Installation {
  readonly transfer: Readonly<Transfer>;
  readonly machine: QueueMachine;
  readonly appliedIndex: number;
  readonly isCheckpointing: boolean;
}

/** Checks the checkpoints and snapshots of one replica. */
export class SnapshotInvariants {
  #installation: Installation | undefined;
  /** The outgoing transfers at the last check, if the replica was the leader then. */
  #leaderTransfers = NO_TRANSFERS;
  #checks = 0;

  /** Describes the first violated invariant, or returns undefined if all hold. */
  check(replica: Replica): string | undefined {
    const snapshots = replica.snapshots.internals;
    return (
      this.#checkInstallation(snapshots) ??
      checkWindow(snapshots.incoming.transfer) ??
      checkCheckpoint(snapshots) ??
      this.#checkOutgoing(replica, snapshots)
    );
  }

  #checkInstallation(snapshots: SnapshotInternals): string | undefined {
    const { applier } = snapshots.deps;
    const { transfer } = snapshots.incoming;
    const before = this.#installation;
    this.#installation = undefined;
    if (transfer?.installing !== true) {
      if (applier.isInstalling === snapshots.isLoadingCheckpoint) return undefined;
      return applier.isInstalling
        ? "applying is suspended, but no state is being installed"
        : "applying continues while a checkpoint is being loaded";
    }
    if (!applier.isInstalling) return "applying continues while a snapshot is being installed";
    if (snapshots.isRefounding) return "a snapshot replaces the state of a refounded replica";
    const { machine } = applier;
    // The store's own flag is also set while it rewrites only its entry map, which frees space for the installation.
    const { appliedIndex, isCheckpointing } = machine;
    this.#installation = { transfer, machine, appliedIndex, isCheckpointing };
    if (before?.transfer !== transfer) return undefined;
    if (before.machine === machine && before.appliedIndex !== appliedIndex)
      return `entry ${appliedIndex} was applied during an installation`;
    return isCheckpointing && !before.isCheckpointing
      ? "a checkpoint began during an installation"
      : undefined;
  }

  #checkOutgoing({ isLeader, raft }: Replica, { outgoing }: SnapshotInternals): string | undefined {
    const { transfers } = outgoing;
    const before = this.#leaderTransfers;
    const current = transfers.size === 0 ? NO_TRANSFERS : [...transfers.values()];
    this.#leaderTransfers = isLeader ? current : NO_TRANSFERS;
    if (!isLeader) {
      const hasSurvivor = before.some((transfer) => current.includes(transfer));
      return hasSurvivor ? "a leader's transfer continues after its step-down" : undefined;
    }
    this.#checks += 1;
    // A `Ready` that is not processed yet may hold the request for a transfer.
    if (this.#checks % STATUS_EVERY_CHECKS !== 0 || raft.hasReady()) return undefined;
    const { peers } = raft.status();
    const stuck = peers.find(({ id, state }) => state === "snapshot" && !transfers.has(id));
    return stuck && `Raft waits for a transfer to node ${stuck.id}, but there is none`;
  }
}

function checkWindow(transfer: Readonly<Transfer> | undefined): string | undefined {
  if (transfer === undefined) return undefined;
  const { requested, writing, installing } = transfer;
  if (installing ? requested.size > 0 : requested.size === 0 || requested.size > WINDOW_CHUNKS)
    return `${requested.size} chunks are outstanding ${installing ? "during" : "before"} an installation`;
  for (const chunk of writing) {
    if (!requested.has(chunk)) return `chunk ${chunk} is being written, but is not outstanding`;
  }
  return undefined;
}

function checkCheckpoint({ deps: { store, applier } }: SnapshotInternals): string | undefined {
  const index = store.latestCheckpoint()?.index;
  if (index === undefined || applier.isInstalling) return undefined;
  const { appliedIndex } = applier.machine;
  if (index > appliedIndex) return `checkpoint ${index} is ahead of applied entry ${appliedIndex}`;
  if (store.firstIndex() > index + 1)
    return `the Raft log begins at ${store.firstIndex()}, but the checkpoint ends at ${index}`;
  return undefined;
}
