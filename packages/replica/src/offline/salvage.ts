/**
 * Creates a snapshot of everything on the disks of stopped nodes, from which a cluster that has permanently lost its
 * quorum can be rebuilt. The snapshot includes the whole Raft log, even entries that were never known to be committed.
 * It ends early only at an entry that cannot be applied.
 *
 * With data groups there is one snapshot per group, from its most advanced replica. They are not one instant, because
 * one replica may have been further behind than another. See docs/internals/groups/backup.md for the consequences.
 */
import {
  assert,
  type ClusterTimeMs,
  equalBytes,
  type GroupId,
  type LogIndex,
  logIndex,
  type MonotonicMs,
  must,
  type NodeId,
  type Term,
  term,
  type WallTimeMs,
  wallTime,
} from "@kqueuey/base";
import type { ParentList, QueueMachine } from "@kqueuey/queue";
import { displayName, NAMED_PARENTS_MAX } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type {
  GroupStore,
  NodeStorage,
  SnapshotSender,
  StoragePorts,
  StoreDone,
} from "@kqueuey/storage";
import { describeFault, type ReplicaFault } from "../apply/replica-fault.ts";
import { readAnchor } from "../clock/clock-anchor.ts";
import { decodeLayout, type Layout, METADATA_GROUP } from "../layout/layout.ts";
import { initialMembership } from "../membership/bootstrap.ts";
import { emptyGroupEntries } from "../recovery/refounding.ts";
import { loadMachine } from "../startup/open-replica.ts";
import { encodeGroupMeta } from "../wire/group-meta.ts";

const PUMP_BYTES = 1024 * 1024;

/** The message counts of one queue in a verified directory. */
export interface VerifiedQueue {
  readonly name: string;
  readonly messages: number;
  /** The number of those messages whose bodies are corrupt on this disk. */
  readonly damaged: number;
  /** Set for a topic, whose messages are its waiting copies. */
  readonly isTopic?: true;
}

/** The position of a group's last log entry. */
interface LogPosition {
  readonly term: Term;
  readonly index: LogIndex;
}

/** One loaded replica of a stopped node. */
export interface SalvagedReplica {
  readonly directory: {
    readonly storage: NodeStorage;
    readonly ports: StoragePorts;
    readonly clusterId: Uint8Array;
    readonly node: NodeId;
  };
  readonly store: GroupStore;
  readonly machine: QueueMachine;
  /** The last entry that `machine` has applied. */
  readonly last: LogPosition;
  readonly queues: readonly VerifiedQueue[];
}

/** A replica that could not be loaded up to the end of its log, which is `last`. */
export interface FaultyReplica {
  readonly fault: ReplicaFault;
  readonly last: LogPosition;
}

/** Exports the state of verified data directories as snapshots. */
export class Salvage {
  /** The cluster's layout, or undefined if it has only group 0. */
  readonly layout: Layout | undefined;
  /** Group 0 and the active data groups, which together are all of the cluster's data. */
  readonly groups: readonly GroupId[];
  /** The groups of which no directory has any data that can be loaded. */
  readonly missing: readonly GroupId[];
  /** For each group whose export lacks entries because of a fault, the faulty replica with the most advanced log. */
  readonly incomplete: readonly FaultyReplica[];
  readonly #faulty: readonly FaultyReplica[];
  readonly #all: readonly SalvagedReplica[];
  /** The most advanced replica of each group: the one with the highest term and, among those, the highest index. */
  readonly #best = new Map<GroupId, SalvagedReplica>();

  constructor(replicas: readonly SalvagedReplica[], faulty: readonly FaultyReplica[]) {
    this.#faulty = faulty;
    this.#all = replicas;
    const ascending = replicas.toSorted((a, b) => compareLogs(a, b) || damagedIn(b) - damagedIn(a));
    for (const replica of ascending) {
      const { group } = replica.store;
      // A data replica that has not applied its placement has none of its group's data yet.
      if (group === METADATA_GROUP || replica.machine.layout !== undefined)
        this.#best.set(group, replica);
    }
    this.layout = decodeLayout(this.#best.get(METADATA_GROUP)?.machine.layout);
    const active = this.layout?.groups.filter(({ state }) => state === "active") ?? [];
    this.groups = [METADATA_GROUP, ...active.map(({ id }) => id)];
    this.missing = this.groups.filter((id) => !this.#best.has(id));
    this.incomplete = this.groups.flatMap((id) => {
      const best = this.#best.get(id);
      const ofGroup = faulty.filter(({ fault }) => fault.group === id);
      const ahead = ofGroup.filter((each) => best === undefined || compareLogs(each, best) > 0);
      return ahead.sort(compareLogs).slice(-1);
    });
  }

  /** Returns the salvage of this directory and another one together. */
  with(other: Salvage): Salvage {
    return new Salvage([...this.#all, ...other.#all], [...this.#faulty, ...other.#faulty]);
  }

  /** The node whose replica of group 0 is exported. */
  get node(): NodeId {
    return this.nodeOf(METADATA_GROUP);
  }

  /** The position of group 0's last log entry. */
  get last(): LogPosition {
    return this.lastOf(METADATA_GROUP);
  }

  /** The queues of the groups that are not missing. */
  get queues(): readonly VerifiedQueue[] {
    return this.groups.flatMap((id) => this.#best.get(id)?.queues ?? []);
  }

  /** The waiting parents, whose claims may be missing from the export. */
  get parentsAtRisk(): ParentList {
    const lists = this.groups.flatMap(
      (id) => this.#best.get(id)?.machine.jobs.parentsAtRisk() ?? [],
    );
    return {
      count: lists.reduce((sum, { count }) => sum + count, 0),
      first: lists.flatMap(({ first }) => first).slice(0, NAMED_PARENTS_MAX),
    };
  }

  /** Returns the position of the last log entry of a group that is not missing. */
  lastOf(group: GroupId): LogPosition {
    return this.#replica(group).last;
  }

  /** Returns the node whose replica of a group is exported. The group must not be missing. */
  nodeOf(group: GroupId): NodeId {
    return this.#replica(group).directory.node;
  }

  /** Returns the names of a data group's queues according to group 0. */
  queueNamesOf(group: GroupId): readonly string[] {
    const entries = this.#replica(METADATA_GROUP).machine.remoteQueues.entriesOf(group);
    return entries.flatMap(({ name, state }) => (state === "active" ? [displayName(name)] : []));
  }

  /** Returns why no cluster can be rebuilt, or undefined if one can. Only a data group may be missing. */
  whyUnusable({
    acceptsMissing = false,
  }: {
    readonly acceptsMissing?: boolean;
  } = {}): string | undefined {
    const faults = this.incomplete.map(({ fault }) => fault);
    const causes = faults.filter(({ group }) => this.missing.includes(group)).map(describeFault);
    if (!this.#best.has(METADATA_GROUP))
      return ["it has no usable replica of group 0, which defines the queues", ...causes].join(
        "; ",
      );
    const { directory, machine: metadata } = this.#replica(METADATA_GROUP);
    for (const { directory: other, store, machine } of this.#all) {
      // A node that had received nothing yet has no lineage.
      const hasLineage = store.group === METADATA_GROUP && machine.appliedIndex > 0;
      if (
        !equalBytes(other.clusterId, directory.clusterId) ||
        (hasLineage && machine.lineage !== metadata.lineage)
      )
        return `the data of nodes ${directory.node} and ${other.node} belongs to different clusters`;
    }
    if (this.missing.length > 0 && !acceptsMissing) {
      return [`it has no replica of data group ${this.missing.join(", ")}`, ...causes].join("; ");
    }
    for (const group of this.groups.slice(1)) {
      const machine = this.#best.get(group)?.machine;
      const queue = machine && metadata.queueMismatch(machine);
      if (queue !== undefined)
        return `its replicas of group 0 and data group ${group} disagree on the last change to queue ${displayName(queue)}`;
    }
    return undefined;
  }

  /** Drives the storage layer. Call it about every 10 ms while the snapshots are created and read. */
  tick(nowMs: MonotonicMs): void {
    // Advance the checkpoint before the tick, which would otherwise start a smaller step of its own.
    for (const { store } of this.#best.values()) store.pump(PUMP_BYTES);
    for (const storage of new Set(this.#all.map(({ directory }) => directory.storage)))
      storage.tick(nowMs);
  }

  /** Reports the node's wall-clock time of a group's last entry, or undefined if the group has no clock anchor. */
  writtenAt(done: (atMs: WallTimeMs | undefined) => void, group: GroupId = METADATA_GROUP): void {
    const replica = this.#best.get(group);
    if (replica === undefined) {
      done(undefined);
      return;
    }
    readAnchor(replica.directory.ports, group, (anchor) => {
      const now: ClusterTimeMs = replica.machine.now;
      done(anchor === undefined ? undefined : wallTime(anchor.wallMs + now - anchor.clusterMs));
    });
  }

  /**
   * Checkpoints a group's state with its node as the only member, and creates a snapshot from it. The snapshot of a
   * missing group has the group's queues and no messages.
   */
  createSnapshot(done: StoreDone<SnapshotSender>, group: GroupId = METADATA_GROUP): void {
    if (!this.#best.has(group)) {
      this.#createEmpty(group, (created) =>
        created.ok ? this.createSnapshot(done, group) : done(created),
      );
      return;
    }
    const { directory, store, machine, last } = this.#replica(group);
    // A source that is behind its target uses shipment numbers again. The target would discard those shipments.
    machine.forgetDeliveries();
    const { index } = last;
    const membership = { index, membership: initialMembership([directory.node]) };
    const meta = {
      index,
      term: last.term,
      membership: encodeGroupMeta({ membership, recorded: [] }),
    };
    const begun = store.checkpoint(machine, meta, (made) => {
      if (made.ok) store.createSnapshot(done, index);
      else done(made);
    });
    assert(begun, "no other checkpoint may be running");
  }

  /** Gives a missing group a replica next to that of group 0, where the node may already have one without data. */
  #createEmpty(group: GroupId, done: StoreDone<undefined>): void {
    const { directory, machine: metadata } = this.#replica(METADATA_GROUP);
    const placement = must(
      this.layout?.groups.find(({ id }) => id === group),
      "an active group",
    );
    const fill = (store: GroupStore, machine: QueueMachine): void => {
      const before = store.recovered.last;
      const at = term(Math.max(1, before.term));
      const entries = emptyGroupEntries(placement, metadata).map(
        (data, number): Entry => ({
          kind: "commands",
          term: at,
          index: logIndex(before.index + number + 1),
          data,
        }),
      );
      store.append({ hardState: undefined, entries }, (written) => {
        if (!written.ok) {
          done(written);
          return;
        }
        for (const { index, data } of entries) machine.apply(index, data, undefined);
        const last = { term: at, index: machine.appliedIndex };
        this.#best.set(group, { directory, store, machine, last, queues: [] });
        done({ ok: true, value: undefined });
      });
    };
    const own = this.#all.find(
      (each) => each.directory.storage === directory.storage && each.store.group === group,
    );
    if (own !== undefined) {
      fill(own.store, own.machine);
      return;
    }
    directory.storage.addGroup(group, (added) => {
      if (!added.ok) done(added);
      else {
        loadMachine(added.value, (loaded) =>
          "machine" in loaded
            ? fill(added.value, loaded.machine)
            : done({ ok: false, failure: loaded }),
        );
      }
    });
  }

  #replica(group: GroupId): SalvagedReplica {
    return must(this.#best.get(group), "a directory has the group");
  }
}

function compareLogs(
  { last: a }: { readonly last: LogPosition },
  { last: b }: { readonly last: LogPosition },
): number {
  return a.term - b.term || a.index - b.index;
}

function damagedIn({ queues }: SalvagedReplica): number {
  return queues.reduce((sum, { damaged }) => sum + damaged, 0);
}
