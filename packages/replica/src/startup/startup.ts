/**
 * The startup sequence of a node: it opens the data directory, consults its peers if the directory is empty, and loads
 * its replica of each group. Nothing blocks: disk and peer responses arrive in later runs of the engine.
 */
import type { GroupId, MonotonicMs, NodeId, Term } from "@kqueuey/base";
import { term } from "@kqueuey/base";
import { type RaftConfig, raftConfig } from "@kqueuey/raft";
import type {
  GroupRecovered,
  GroupStore,
  NodeStorage,
  NodeStorageConfig,
  OpenRejection,
  StoreFailure,
} from "@kqueuey/storage";
import { openNodeStorage } from "@kqueuey/storage";
import type { NodeConfig, NodeEvents } from "../api/node-config.ts";
import type { EnginePorts } from "../api/ports.ts";
import { SINGLE_NODE_ADVICE } from "../health/readiness.ts";
import { type Layout, METADATA_GROUP } from "../layout/layout.ts";
import type { AddressBook } from "../membership/address-book.ts";
import { Bootstrap, initialMembership } from "../membership/bootstrap.ts";
import { membershipMismatch } from "../membership/membership-check.ts";
import type { DirectoryState, Frame } from "../wire/frame.ts";
import { controlFrame } from "../wire/frame.ts";
import { BODY_FRAMING } from "./body-framing.ts";
import { foundGroup, NO_MEMBERS } from "./found-group.ts";
import { type HostedReplicas, Hosting } from "./hosting.ts";
import {
  filePortsOf,
  type LoadLimit,
  type OpenReplicaOptions,
  openReplica,
  type RecoveredReplica,
} from "./open-replica.ts";

const REWRITE_ADVICE =
  "keep the node running while it replaces the data from memory, and check its disk";
const RESYNC_ADVICE =
  "the corrupt data was set aside; this node does not vote or count towards a quorum until it has resynced from the other nodes";

/** The stage of a node's life cycle. */
export type Phase =
  | { readonly kind: "opening" }
  /** The directory is empty, and the node is asking its peers whether to bootstrap. */
  | {
      readonly kind: "greeting";
      readonly storage: NodeStorage;
      readonly bootstrap: Bootstrap;
      readonly sinceMs: MonotonicMs;
    }
  | { readonly kind: "loading"; readonly storage: NodeStorage }
  | { readonly kind: "running"; readonly storage: NodeStorage }
  | { readonly kind: "stopped" };

/** The collaborators of {@link Startup}. */
export interface StartupDeps {
  readonly addressBook: Pick<AddressBook, "members" | "others" | "restore">;
  readonly repair: Required<NodeStorageConfig>["repairPeers"];
  readonly replicas: HostedReplicas & { loadLimitOf(group: GroupId): LoadLimit };
  readonly nowMs: () => MonotonicMs;
  /** Schedules a task for the engine's next run. */
  readonly later: (task: () => void) => void;
  /** Returns the term of group 0's replica, once it is loaded. */
  readonly term: () => Term | undefined;
  readonly loaded: (store: GroupStore, recovered: RecoveredReplica) => void;
  readonly loadFaultHandler: (store: GroupStore) => OpenReplicaOptions["onFault"];
  readonly loadFailed: (what: StoreFailure) => void;
  readonly storeFailed: (what: StoreFailure) => void;
  readonly reject: (rejection: OpenRejection) => void;
}

/** Takes a node from opening its data directory to running, and closes the directory on shutdown. */
export class Startup {
  readonly #config: NodeConfig;
  readonly #raft: RaftConfig;
  readonly #ports: EnginePorts;
  readonly #events: NodeEvents;
  readonly #deps: StartupDeps;
  readonly #hosting: Hosting;
  #phase: Phase = { kind: "opening" };

  constructor(
    config: NodeConfig,
    host: { readonly ports: EnginePorts; readonly events: NodeEvents },
    deps: StartupDeps,
  ) {
    this.#config = config;
    this.#raft = raftConfig(config.id, config.raft);
    this.#ports = host.ports;
    this.#events = host.events;
    this.#deps = deps;
    this.#hosting = new Hosting({
      id: config.id,
      replicas: deps.replicas,
      load: (store, isFounder) => this.#loadAdded(store, isFounder),
      storeFailed: deps.storeFailed,
      later: deps.later,
      log: host.events.log,
    });
  }

  get phase(): Phase {
    return this.#phase;
  }

  /** The storage, from when it is open until the node stops. */
  get storage(): NodeStorage | undefined {
    return "storage" in this.#phase ? this.#phase.storage : undefined;
  }

  /** Describes to an operator what happens after corruption is found. */
  get #corruptionAdvice(): string {
    return this.#deps.addressBook.others.length === 0 ? SINGLE_NODE_ADVICE : RESYNC_ADVICE;
  }

  /** Opens the data directory. Startup then proceeds in later runs. */
  open(): void {
    const config = this.#config;
    const { later, repair: repairPeers, reject, storeFailed, addressBook } = this.#deps;
    openNodeStorage(
      {
        clusterId: config.clusterId,
        nodeId: config.id,
        members: config.addresses,
        joins: config.joins,
        groups: [METADATA_GROUP],
        framing: BODY_FRAMING,
        limits: config.store,
        wal: { segmentBytes: config.walSegmentBytes, syncMode: config.walSyncMode() },
        // A node that bootstrapped alone has no peers in its configuration, so repair needs the stored members.
        onMembers: (members) => later(() => addressBook.restore(members)),
        repairPeers,
        onRewrite: ({ message: what }) =>
          this.#events.log("warn", "storage.rewriting", { what, next: REWRITE_ADVICE }),
        onFailure: (what) => later(() => storeFailed(what)),
      },
      this.#ports,
      (result) =>
        later(() => {
          if (result.ok) this.#opened(result.storage);
          else reject(result.rejection);
        }),
    );
  }

  /** Opens and drops replicas as the layout requires, once the node is running. */
  followLayout(layout: Layout | undefined): void {
    if (this.#phase.kind !== "running" || layout === undefined) return;
    this.#hosting.tick(this.#phase.storage, layout, this.#deps.nowMs());
  }

  /** Completes pending writes and closes the storage. */
  stop(done: () => void): void {
    const { storage } = this;
    this.#phase = { kind: "stopped" };
    if (storage === undefined) done();
    else storage.close(() => done());
  }

  /**
   * Repeats the greeting (the report of this directory's state) to all peers while the bootstrap decision is pending.
   */
  repeatGreeting(): void {
    if (this.#phase.kind !== "greeting") return;
    for (const peer of this.#deps.addressBook.others) this.greet(peer);
    this.#decide();
  }

  /** Reports this directory's state to a peer, which may need it for its own bootstrap decision. */
  greet(peer: NodeId): void {
    const { kind } = this.#phase;
    if (kind === "opening" || kind === "loading" || kind === "stopped") return;
    const known = this.#deps.term();
    let state: DirectoryState = "fresh";
    if (kind === "running") state = known === 0 ? "new" : "member";
    const frame = controlFrame({ kind: "greet", state, term: known ?? term(0) });
    this.#ports.net.send(peer, "main", frame);
  }

  /** Handles a peer's greeting, which is either a response or, from an empty node, a request for this node's state. */
  greeted(from: NodeId, { state, term: at }: Extract<Frame, { kind: "greet" }>): void {
    if (this.#phase.kind === "greeting") {
      this.#phase.bootstrap.onGreeting(from, state, at);
      this.#decide();
    } else if (state === "fresh") {
      this.greet(from); // The peer may have missed the greeting sent when it connected.
    }
  }

  #opened(storage: NodeStorage): void {
    this.#phase = { kind: "loading", storage };
    const { addressBook, nowMs } = this.#deps;
    addressBook.restore(storage.members);
    this.#events.members(addressBook.members);
    if (storage.corruption !== undefined) {
      const what = storage.corruption.message;
      this.#events.log("error", "storage.damaged", { what, next: this.#corruptionAdvice });
      this.#load(storage, true);
    } else if (storage.fresh && this.#config.joins === true) {
      this.#events.log("info", "node.joining", { nodes: addressBook.members.length });
      this.#load(storage, true);
    } else if (storage.fresh) {
      const bootstrap = new Bootstrap(addressBook.others);
      this.#phase = { kind: "greeting", storage, bootstrap, sinceMs: nowMs() };
      this.#decide();
      for (const peer of addressBook.others) this.greet(peer);
    } else {
      this.#load(storage, false);
    }
  }

  #decide(): void {
    if (this.#phase.kind !== "greeting") return;
    const { bootstrap, storage, sinceMs } = this.#phase;
    const waitedMs = this.#deps.nowMs() - sinceMs;
    const decision = bootstrap.decide(this.#config.bootstrap, waitedMs);
    if (decision === "wait") return;
    if (decision === "probation") {
      this.#events.log("warn", "node.probation", {
        why: "empty data directory in an existing cluster: not voting until readmitted",
      });
      this.#load(storage, true);
    } else {
      this.#events.log("info", "cluster.founded", { nodes: this.#config.initialMembers.length });
      this.#load(storage, false);
    }
  }

  #load(storage: NodeStorage, probation: boolean): void {
    this.#phase = { kind: "loading", storage };
    const { groups } = storage;
    for (const group of groups) {
      const store = storage.group(group);
      const { corruption } = store.recovered;
      // Corruption of the shared WAL has already been logged.
      if (corruption !== undefined && storage.corruption === undefined) {
        this.#events.log("error", "storage.damaged", {
          what: corruption.message,
          ...(group !== METADATA_GROUP && { group }),
          next: this.#corruptionAdvice,
        });
      }
    }
    let remaining = groups.length;
    const loaded = (): void => {
      remaining -= 1;
      if (remaining === 0) this.#running(storage);
    };
    // Group 0 is loaded first, because its lineage decides with which peers the other groups may replicate.
    const metadata = { store: storage.group(METADATA_GROUP), probation, log: undefined };
    this.#loadReplica(storage, metadata, () => {
      for (const group of groups) {
        if (group === METADATA_GROUP) continue;
        const start = { store: storage.group(group), probation: false, log: undefined };
        this.#loadReplica(storage, start, loaded);
      }
      loaded();
    });
  }

  /** Loads the replica of a data group that was added while the node runs. */
  #loadAdded(store: GroupStore, isFounder: boolean): void {
    const { later, loadFailed } = this.#deps;
    const load = (log: GroupRecovered | undefined): void => {
      const { storage } = this;
      if (storage !== undefined) this.#loadReplica(storage, { store, log, probation: false });
    };
    if (!isFounder) load(undefined);
    else {
      foundGroup(store, this.#config.id, (founded) =>
        later(() => (founded.ok ? load(founded.value) : loadFailed(founded.failure))),
      );
    }
  }

  #loadReplica(
    storage: NodeStorage,
    start: Pick<OpenReplicaOptions, "store" | "log" | "probation">,
    done?: () => void,
  ): void {
    const { store, log } = start;
    const { later, loaded, loadFailed, reject, nowMs } = this.#deps;
    const initialMembers = storage.members?.initialMembers ?? this.#config.initialMembers;
    const { hardState, corruption } = log ?? store.recovered;
    const isDataGroup = store.group !== METADATA_GROUP;
    // A data replica without a hard state may have replaced one that voted, so only the leader can make it a voter.
    const isEmpty = isDataGroup && hardState === undefined;
    const stop = this.#deps.loadFaultHandler(store);
    const continueWithout = (caught: unknown): void =>
      later(() => {
        stop?.(caught);
        done?.();
      });
    openReplica(
      {
        store,
        log,
        raft: this.#raft,
        random: this.#ports.random,
        boot: storage.boot,
        probation: start.probation || corruption !== undefined || isEmpty,
        initialMembers: isDataGroup ? NO_MEMBERS : initialMembership(initialMembers),
        isMembershipPersisted:
          isDataGroup || this.#config.addresses === undefined || storage.isMembershipPersisted,
        anchors: filePortsOf(store, this.#ports),
        limit: this.#deps.replicas.loadLimitOf(store.group),
        onFault: stop && continueWithout,
        nowMs,
      },
      (result) =>
        later(() => {
          if (result.ok) {
            loaded(store, result.recovered);
            done?.();
          } else if ("failure" in result) loadFailed(result.failure);
          else reject(membershipMismatch(result.others, initialMembers));
        }),
    );
  }

  #running(storage: NodeStorage): void {
    this.#phase = { kind: "running", storage };
    for (const peer of this.#deps.addressBook.others) this.greet(peer);
    this.#events.log("info", "node.running", { boot: storage.boot });
  }
}
