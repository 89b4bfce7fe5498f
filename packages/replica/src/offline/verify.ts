/**
 * Verifies the data directory of a stopped node: for each group, its checkpoint, the log after the checkpoint, and
 * every message body. The verifier opens the directory as a starting node does, but skips no WAL segment.
 * Opening involves writes, so the host must supply a disk that does not pass writes on to the directory.
 */
import { logIndex, type MonotonicMs, must, nodeId } from "@kqueuey/base";
import {
  displayName,
  ENTRY_BYTES_MAX,
  newerEntry,
  type QueueId,
  type QueueMachine,
  SETTING_PREFIX,
} from "@kqueuey/queue";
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
} from "@kqueuey/storage";
import { METADATA_GROUP } from "../layout/layout.ts";
import { BODY_FRAMING } from "../startup/body-framing.ts";
import { loadMachine } from "../startup/open-replica.ts";
import { type BodyBatch, bodyBatches } from "./body-batches.ts";
import { Salvage, type SalvagedReplica, type VerifiedQueue } from "./salvage.ts";

/** The result of verifying a data directory. */
export type VerifyResult =
  | {
      readonly kind: "read";
      readonly node: number;
      readonly queues: readonly VerifiedQueue[];
      readonly salvage: Salvage;
    }
  /** The directory could not be opened. */
  | { readonly kind: "refused"; readonly rejection: OpenRejection }
  /** The data is corrupt or unreadable, so the node could not start from it. */
  | { readonly kind: "failed"; readonly node: number; readonly failure: StoreFailure };

/** One verification run over a data directory. */
export class DirectoryVerifier {
  readonly #ports: StoragePorts;
  readonly #done: (found: VerifyResult) => void;
  readonly #progress: (part: number) => void;
  #storage: NodeStorage | undefined;
  /** The replicas that have been verified. */
  readonly #replicas: SalvagedReplica[] = [];
  #clusterId: Uint8Array = new Uint8Array(0);
  #nodeId = 0;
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
  }

  /**
   * Starts the verification by reading the node's identity. A salvage reads only the live bodies of detached WAL
   * segments, as a node does, so that corruption of data that nothing needs cannot prevent it.
   */
  begin(purpose: "verify" | "salvage" = "verify"): void {
    const { disk, crc32 } = this.#ports;
    readWholeFile(disk, "node.meta", (read) => {
      const found =
        read.ok && read.value !== undefined ? decodeNodeMeta(read.value, crc32) : undefined;
      if (found === undefined) {
        const message = "node.meta is missing or unreadable";
        this.#end({ kind: "refused", rejection: { kind: "damaged-identity", message } });
      } else if ("kind" in found) this.#end({ kind: "refused", rejection: found });
      else this.#open(found, purpose);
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
      this.#verifyNextGroup(opened.storage);
    });
  }

  #verifyNextGroup(storage: NodeStorage): void {
    const group = storage.groups[this.#replicas.length];
    if (group === undefined) {
      const queues = this.#replicas.flatMap((replica) => replica.queues);
      this.#end({ kind: "read", node: this.#nodeId, queues, salvage: new Salvage(this.#replicas) });
      return;
    }
    const store = storage.group(group);
    const corruption = storage.corruption ?? store.recovered.corruption;
    if (corruption !== undefined) this.#fail(corruption);
    else {
      loadMachine(store, (loaded) => {
        if ("machine" in loaded) this.#apply(store, loaded.machine);
        else this.#fail(loaded);
      });
    }
  }

  /** Applies all log entries after the checkpoint. */
  #apply(store: GroupStore, machine: QueueMachine): void {
    const from = logIndex(machine.appliedIndex + 1);
    const upTo = store.recovered.last.index;
    if (from > upTo) {
      this.#verifyBodies(store, machine);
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
        if (kind === "commands") machine.apply(index, data, undefined);
        else machine.skip(index);
      }
      machine.drainAddedBodies((entry, count, areShared) =>
        store.bodiesAdded(entry, count, areShared),
      );
      machine.drainReleasedBodies((entry, count) => store.bodiesReleased(entry, count));
      this.#apply(store, machine);
    });
  }

  /** Reads and verifies every message body. */
  #verifyBodies(store: GroupStore, machine: QueueMachine): void {
    const damaged: CorruptCounts = new Map();
    const { groups } = must(this.#storage, "the storage is open");
    const batches = bodyBatches(machine, store.recovered.last.index, (part) =>
      this.#progress((this.#replicas.length + part) / groups.length),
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
          this.#finishGroup(store, machine, damaged);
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

  #finishGroup(store: GroupStore, machine: QueueMachine, damaged: CorruptCounts): void {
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
      last: store.recovered.last,
      queues: queues.filter(({ name }) => !name.startsWith(SETTING_PREFIX)),
    });
    this.#verifyNextGroup(storage);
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

type CorruptCounts = Map<QueueId, number>;
