/**
 * Verifies the data directory of a stopped node: for each group, its checkpoint, the log after the checkpoint, and
 * every message body. The verifier opens the directory as a starting node does, but skips no WAL segment.
 * Opening involves writes, so the host must supply a disk that does not pass writes on to the directory.
 *
 * An entry that throws leaves its state machine partly updated. The run then fails with the faults of all groups, and
 * the host may pass those to a second run, which stops before each faulty entry.
 */
import { type GroupId, logIndex, type MonotonicMs, must, nodeId } from "@kqueuey/base";
import {
  displayName,
  ENTRY_BYTES_MAX,
  newerEntry,
  type QueueId,
  SETTING_PREFIX,
} from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import {
  decodeNodeMeta,
  type GroupStore,
  LOST_BODY,
  type NodeMeta,
  type NodeStorage,
  newerFailure,
  type OpenRejection,
  openNodeStorage,
  readWholeFile,
  type StoragePorts,
  type StoreFailure,
  substituteNodeMeta,
} from "@kqueuey/storage";
import { describeFault, faultOf, type ReplicaFault } from "../apply/replica-fault.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import { BODY_FRAMING } from "../startup/body-framing.ts";
import { loadMachine } from "../startup/open-replica.ts";
import { type BodyBatch, bodyBatches } from "./body-batches.ts";
import {
  type FaultyReplica,
  Salvage,
  type SalvagedReplica,
  type VerifiedQueue,
} from "./salvage.ts";

/** The result of verifying a data directory. */
export type VerifyResult =
  | {
      readonly kind: "read";
      readonly node: number;
      readonly queues: readonly VerifiedQueue[];
      /** The known faults of this run. The queues have nothing from a faulty entry onwards. */
      readonly faults: readonly ReplicaFault[];
      /** Why `node.meta` cannot be used. The node cannot start, but no message is lost. */
      readonly identityProblem: string | undefined;
      readonly salvage: Salvage;
    }
  /** The directory could not be opened. */
  | { readonly kind: "refused"; readonly rejection: OpenRejection }
  /** The data is corrupt or unreadable, so the node could not start from it. */
  | {
      readonly kind: "failed";
      readonly node: number;
      readonly failure: StoreFailure;
      /** Set if a further run that knows these faults can read the rest of the data. */
      readonly faults?: readonly ReplicaFault[];
    };

/** A replica whose log is being applied, with the position that it has reached. */
type Replay = Pick<SalvagedReplica, "store" | "machine" | "last">;

/** One verification run over a data directory. */
export class DirectoryVerifier {
  readonly #ports: StoragePorts;
  readonly #done: (found: VerifyResult) => void;
  readonly #progress: (part: number) => void;
  #storage: NodeStorage | undefined;
  /** The replicas that have been verified. */
  readonly #replicas: SalvagedReplica[] = [];
  readonly #faulty: FaultyReplica[] = [];
  /** The earliest fault of each group, from this run or an earlier one. */
  readonly #faults = new Map<GroupId, ReplicaFault>();
  #hasNewFault = false;
  #groups: readonly GroupId[] = [];
  #groupsBegun = 0;
  /** The group whose unusable store is being dropped, so that a salvage can give it an empty one. */
  #dropping: GroupId | undefined;
  #clusterId: Uint8Array = new Uint8Array(0);
  #nodeId = 0;
  #identityProblem: string | undefined;
  #isDone = false;

  /** `done` is called once. `progress` receives the verified fraction of the logs, from 0 to 1. */
  constructor(
    ports: StoragePorts,
    progress: (part: number) => void,
    done: (found: VerifyResult) => void,
  ) {
    this.#ports = ports;
    this.#progress = progress;
    this.#done = done;
  }

  /** Drives the storage layer. Call it about every 10 ms until the verification is done. */
  tick(nowMs: MonotonicMs): void {
    this.#storage?.tick(nowMs);
    if (this.#dropping === undefined || this.#storage?.canAddGroup(this.#dropping) !== true) return;
    this.#dropping = undefined;
    this.#verifyNextGroup();
  }

  /**
   * Starts the verification by reading the node's identity. A salvage reads only the live bodies of detached WAL
   * segments, as a node does, so that corruption of data that nothing needs cannot prevent it.
   */
  begin(purpose: "verify" | "salvage" = "verify", knownFaults: readonly ReplicaFault[] = []): void {
    for (const fault of knownFaults) this.#faults.set(fault.group, fault);
    const { disk, crc32 } = this.#ports;
    readWholeFile(disk, "node.meta", (read) => {
      const found =
        read.ok && read.value !== undefined ? decodeNodeMeta(read.value, crc32) : undefined;
      if (found === undefined) this.#openWithoutMeta("node.meta is missing or unreadable", purpose);
      else if (!("kind" in found)) this.#open(found, purpose);
      else if (found.kind === "damaged-identity") this.#openWithoutMeta(found.message, purpose);
      else this.#end({ kind: "refused", rejection: found });
    });
  }

  #openWithoutMeta(problem: string, purpose: "verify" | "salvage"): void {
    this.#identityProblem = problem;
    substituteNodeMeta(this.#ports, (meta) => {
      const message = `${problem}, and the file members cannot be read either`;
      if (meta !== undefined) this.#open(meta, purpose);
      else this.#end({ kind: "refused", rejection: { kind: "damaged-identity", message } });
    });
  }

  #open({ clusterId, nodeId }: NodeMeta, purpose: "verify" | "salvage"): void {
    this.#nodeId = nodeId;
    this.#clusterId = clusterId;
    const config = {
      clusterId,
      nodeId,
      groups: [METADATA_GROUP],
      framing: BODY_FRAMING,
      wal: { verifiesDetached: purpose === "verify" },
      onFailure: (failure: StoreFailure) => this.#fail(failure),
    };
    openNodeStorage(config, this.#ports, (opened) => {
      if (!opened.ok) {
        this.#end({ kind: "refused", rejection: opened.rejection });
        return;
      }
      this.#storage = opened.storage;
      this.#groups = opened.storage.groups;
      this.#verifyNextGroup();
    });
  }

  #verifyNextGroup(): void {
    const storage = must(this.#storage, "the storage is open");
    const group = this.#groups[this.#groupsBegun];
    if (group === undefined) {
      this.#finish();
      return;
    }
    this.#groupsBegun += 1;
    const store = storage.group(group);
    const fault = this.#faults.get(group);
    if (fault !== undefined) this.#faulty.push({ fault, last: store.recovered.last });
    const corruption = storage.corruption ?? store.recovered.corruption;
    if (corruption !== undefined) this.#fail(corruption);
    else if (fault === undefined || fault.entry !== undefined) this.#load(store);
    else if (group === METADATA_GROUP) {
      store.halt();
      this.#verifyNextGroup();
    } else {
      this.#dropping = group;
      storage.dropGroup(group);
    }
  }

  #load(store: GroupStore): void {
    loadMachine(
      store,
      (loaded) => {
        if ("machine" in loaded) {
          const { index, term } = loaded.meta ?? store.recovered.base;
          this.#apply({ store, machine: loaded.machine, last: { index, term } });
        } else this.#fail(loaded);
      },
      (caught) => this.#onFault(store, faultOf(store.group, undefined, caught)),
    );
  }

  /** Continues with the other groups, so that one further run suffices however many groups have a fault. */
  #onFault(store: GroupStore, fault: ReplicaFault): void {
    store.halt();
    this.#faults.set(fault.group, fault);
    this.#hasNewFault = true;
    this.#verifyNextGroup();
  }

  /** Applies the log entries after the checkpoint, up to a known fault. */
  #apply(replay: Replay): void {
    const { store, machine } = replay;
    const from = logIndex(machine.appliedIndex + 1);
    const faultyEntry = this.#faults.get(store.group)?.entry;
    const upTo = faultyEntry === undefined ? store.recovered.last.index : logIndex(faultyEntry - 1);
    if (from > upTo) {
      if (this.#hasNewFault) this.#verifyNextGroup();
      else this.#verifyBodies(replay);
      return;
    }
    store.readEntries({ from, upTo, bytesMax: ENTRY_BYTES_MAX }, (read) => {
      if (!read.ok || read.value === "compacted") {
        const message = `the log starts after entry ${from}, which is the next entry to apply`;
        this.#fail(read.ok ? { code: "io", message } : read.failure);
        return;
      }
      for (const entry of read.value) {
        const { index, kind, data } = entry;
        const newer = kind === "commands" ? newerEntry(index, data) : undefined;
        if (newer !== undefined) {
          this.#fail(newerFailure(newer));
          return;
        }
        try {
          applyEntry(replay, entry);
        } catch (caught) {
          this.#onFault(store, faultOf(store.group, index, caught));
          return;
        }
      }
      const { index, term } = must(read.value.at(-1), "a read returns an entry");
      this.#apply({ store, machine, last: { index, term } });
    });
  }

  /** Reads and verifies every message body. */
  #verifyBodies(replay: Replay): void {
    const { store, machine, last } = replay;
    const damaged: CorruptCounts = new Map();
    const batches = bodyBatches(machine, last.index, (part) =>
      this.#progress((this.#groupsBegun - 1 + part) / this.#groups.length),
    );
    // A cached read completes synchronously and re-enters this function. Let the loop continue, to avoid recursion.
    let isReading = false;
    let isLooping = false;
    const readNext = (): void => {
      isReading = false;
      if (isLooping) return;
      isLooping = true;
      while (!isReading && !this.#isDone) {
        const next = batches.next();
        if (next.done === true) {
          this.#finishGroup(replay, damaged);
          return;
        }
        const { queueId } = next.value;
        isReading = true;
        this.#readBatch(store, next.value, (lost) => {
          damaged.set(queueId, (damaged.get(queueId) ?? 0) + lost);
          readNext();
        });
      }
      isLooping = false;
    };
    readNext();
  }

  #readBatch(store: GroupStore, { refs }: BodyBatch, done: (lost: number) => void): void {
    store.readBodies(refs, (read) => {
      if (read.ok) done(read.value.filter((record) => record === LOST_BODY).length);
      else this.#fail(read.failure);
    });
  }

  #finishGroup({ store, machine, last }: Replay, damaged: CorruptCounts): void {
    const storage = must(this.#storage, "the storage is open");
    const queues = machine.queueIds().map((id): VerifiedQueue => {
      const queue = must(machine.describe(id), "an existing queue");
      const messages = queue.available + queue.inFlight + queue.delayed + queue.outbox;
      const found = { name: displayName(queue.name), messages, damaged: damaged.get(id) ?? 0 };
      return machine.topics.has(id) ? { ...found, isTopic: true } : found;
    });
    for (const { id, name, messages } of machine.transfers.remnants())
      queues.push({
        name: `${displayName(name)} (deleted)`,
        messages,
        damaged: damaged.get(id) ?? 0,
      });
    this.#replicas.push({
      directory: {
        storage,
        ports: this.#ports,
        clusterId: this.#clusterId,
        node: nodeId(this.#nodeId),
      },
      store,
      machine,
      last,
      queues: queues.filter(({ name }) => !name.startsWith(SETTING_PREFIX)),
    });
    this.#verifyNextGroup();
  }

  #finish(): void {
    const node = this.#nodeId;
    const faults = [...this.#faults.values()];
    if (this.#hasNewFault) {
      const message = faults.map(describeFault).join("; ");
      this.#end({ kind: "failed", node, failure: { code: "io", message }, faults });
      return;
    }
    const queues = this.#replicas.flatMap((replica) => replica.queues);
    const salvage = new Salvage(this.#replicas, this.#faulty);
    const identityProblem = this.#identityProblem;
    this.#end({ kind: "read", node, queues, faults, identityProblem, salvage });
  }

  #fail(failure: StoreFailure): void {
    this.#end({ kind: "failed", node: this.#nodeId, failure });
  }

  #end(found: VerifyResult): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#done(found);
  }
}

function applyEntry({ store, machine }: Replay, { index, kind, data }: Entry): void {
  if (kind === "commands") machine.apply(index, data, undefined);
  else machine.skip(index);
  machine.drainAddedBodies((entry, count, areShared) => store.bodiesAdded(entry, count, areShared));
  machine.drainReleasedBodies((entry, count) => store.bodiesReleased(entry, count));
}

type CorruptCounts = Map<QueueId, number>;
