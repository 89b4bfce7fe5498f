/**
 * Opens a replica from its group's store: loads the checkpoint into a queue state machine, tells the store which
 * message bodies are still in use, and creates the Raft instance from the recovered log.
 */
import type { MonotonicMs, NewerFormat, NodeId, Random, Term } from "@kqueuey/base";
import { incarnation, logIndex, term } from "@kqueuey/base";
import { newerUnit, QueueMachine } from "@kqueuey/queue";
import type { HardState, Membership, MembershipAt, RaftConfig } from "@kqueuey/raft";
import { Raft } from "@kqueuey/raft";
import type { CheckpointMeta, GroupRecovered, GroupStore, StoreFailure } from "@kqueuey/storage";
import { newerFailure } from "@kqueuey/storage";
import type { StateSize } from "../budgets/state-size.ts";
import { type AnchorPorts, type ClockAnchor, readAnchor } from "../clock/clock-anchor.ts";
import { DedupStore } from "../dedup/dedup-store.ts";
import { findMembershipMismatch } from "../membership/membership-check.ts";
import { type DiscardedMessages, openDiscardedMessages } from "../repair/discarded-messages.ts";
import { decodeGroupMeta, type GroupMeta, newerGroupMeta } from "../wire/group-meta.ts";
import { findNewestVector, type NewestVector } from "./newest-match-vector.ts";

/** The recovered state from which a `Replica` is constructed. */
export interface RecoveredReplica {
  readonly raft: Raft;
  readonly machine: QueueMachine;
  readonly appliedTerm: Term;
  /** The stored clock anchor (see clock-anchor.ts), or undefined if there is none. */
  readonly anchor: ClockAnchor | undefined;
  readonly discarded: DiscardedMessages;
  readonly dedupStore: DedupStore;
  /** True if the checkpoint exceeded the {@link LoadLimit}. The machine is then empty, and the replica must not run. */
  readonly isUnloaded?: boolean;
}

/** Decides how much of a replica's files may be loaded into memory. */
export interface LoadLimit {
  /** Returns false if the checkpoint is too large with this further unit. */
  admitsUnit(unit: StateSize): boolean;
  /** Returns false if there is no room for a file of archived ids. */
  readonly admitsArchive: (bytes: number) => boolean;
}

/** The recovered state, or the reason why the replica cannot be opened. */
export type OpenReplicaResult =
  | { readonly ok: true; readonly recovered: RecoveredReplica }
  | { readonly ok: false; readonly failure: StoreFailure }
  /** The data belongs to a cluster with these other members. */
  | { readonly ok: false; readonly others: readonly NodeId[] };

/** Receives an exception, or the description of a violated invariant. */
type FaultHandler = (caught: unknown) => void;

/** The inputs of {@link openReplica}. */
export interface OpenReplicaOptions {
  readonly store: GroupStore;
  /** The state of the log, if this process has founded the group since the store was opened. */
  readonly log: GroupRecovered | undefined;
  readonly raft: RaftConfig;
  readonly random: Random;
  readonly boot: number;
  /** True if the node must not vote based on the data on this disk. */
  readonly probation: boolean;
  /** The initial membership, which is used if there is no checkpoint. */
  readonly initialMembers: Membership;
  /** True if the directory has a members file, which makes the membership check unnecessary. */
  readonly isMembershipPersisted: boolean;
  /** The I/O for the clock anchor, the discarded messages and the deduplication files. */
  readonly anchors: AnchorPorts;
  /** See {@link loadMachine}. */
  readonly onFault: FaultHandler | undefined;
  readonly limit: LoadLimit;
  nowMs(): MonotonicMs;
}

/**
 * Loads the store's checkpoint, if there is one, into a new state machine, and tells the store which bodies are still
 * in use. If `onFault` is given, it is called instead of `done` when the state machine rejects an intact checkpoint or
 * throws. Otherwise a rejection is a failure, and an exception is not caught.
 */
export function loadMachine(
  store: Pick<
    GroupStore,
    "finishRestore" | "group" | "latestCheckpoint" | "loadCheckpoint" | "setLive"
  >,
  done: (
    result:
      | { machine: QueueMachine; meta: CheckpointMeta | undefined; isUnloaded?: true }
      | StoreFailure,
  ) => void,
  onFault?: FaultHandler,
  limit?: LoadLimit,
): void {
  let machine = new QueueMachine({ group: store.group });
  let isUnloaded = false;
  let exception: unknown;
  const attempt = (step: () => string | undefined): string | undefined => {
    try {
      return step();
    } catch (caught) {
      if (onFault === undefined) throw caught;
      exception = caught;
      return String(caught);
    }
  };
  const finish = (meta: CheckpointMeta | undefined): void => {
    machine.forEachLiveBody((entry, count) => store.setLive(entry, count));
    store.finishRestore({
      visitLiveBodies: (range, visit) => machine.visitLiveBodies(range, visit),
    });
    done({ machine, meta });
  };
  if (store.latestCheckpoint() === undefined) {
    finish(undefined);
    return;
  }
  let problem: string | undefined;
  let newer: NewerFormat | undefined;
  store.loadCheckpoint(
    (unit) => {
      newer ??= newerUnit(unit.key, unit.bytes);
      if (newer !== undefined || isUnloaded) return;
      isUnloaded = limit?.admitsUnit(machine.memoryOfUnit(unit.key, unit.bytes)) === false;
      if (isUnloaded) machine = new QueueMachine({ group: store.group });
      else problem ??= attempt(() => machine.loadUnit(unit.key, unit.bytes));
    },
    (result) => {
      if (!result.ok) {
        done(result.failure);
        return;
      }
      if (newer !== undefined) {
        // A newer format is not corruption, so the data is left for a newer version.
        done(newerFailure(newer));
        return;
      }
      if (isUnloaded) {
        done({ machine, meta: result.value, isUnloaded });
        return;
      }
      problem ??= attempt(() => machine.finishLoad());
      if (problem === undefined) finish(result.value);
      else if (onFault === undefined) done(unreadable(store, problem));
      else onFault(exception ?? problem);
    },
  );
}

/** Returns the I/O for a replica's own files. A data group uses its store's disk, so that a drop ends its writes. */
export function filePortsOf(
  { group, disk }: Pick<GroupStore, "group" | "disk">,
  ports: AnchorPorts,
): AnchorPorts {
  return group === 0 ? ports : { disk, crc32: ports.crc32 };
}

/** Recovers the state of one group's replica. */
export function openReplica(
  options: OpenReplicaOptions,
  done: (result: OpenReplicaResult) => void,
): void {
  const { store } = options;
  const onLoaded: Parameters<typeof loadMachine>[1] = (loaded) => {
    if (!("machine" in loaded)) {
      done({ ok: false, failure: loaded });
      return;
    }
    const { machine, meta, isUnloaded = false } = loaded;
    const newer = meta === undefined ? undefined : newerGroupMeta(meta.membership);
    if (newer !== undefined) {
      done({ ok: false, failure: newerFailure(newer) });
      return;
    }
    const group = meta === undefined ? undefined : decodeGroupMeta(meta.membership);
    if (meta !== undefined && group === undefined) {
      done({ ok: false, failure: unreadable(store, "membership cannot be read") });
      return;
    }
    const appliedTerm = term(meta?.term ?? 0);
    const finish = (): void =>
      readAnchor(options.anchors, store.group, (anchor) => {
        openDiscardedMessages(options.anchors, store.group, (discarded) => {
          const dedupStore = new DedupStore(
            options.anchors,
            store.group,
            options.limit.admitsArchive,
          );
          dedupStore.load(machine, () => {
            const { base, last } = store.recovered;
            const after = meta?.index ?? base.index;
            findNewestVector(store, { after, last: last.index }, (newestVector) => {
              const raft = createRaft(options, { meta, group, newestVector });
              const recovered = {
                raft,
                machine,
                appliedTerm,
                anchor,
                discarded,
                dedupStore,
                isUnloaded,
              };
              done({ ok: true, recovered });
            });
          });
        });
      });
    if (options.isMembershipPersisted) finish();
    else {
      findMembershipMismatch(store, { initialMembers: options.initialMembers, group }, (others) => {
        if (others === undefined) finish();
        else done({ ok: false, others });
      });
    }
  };
  loadMachine(store, onLoaded, options.onFault, options.limit);
}

/**
 * Describes a checkpoint that has valid checksums but cannot be loaded. The disk is not corrupt: either another version
 * wrote it or this version has a bug. In both cases the checkpoint is left unchanged.
 */
function unreadable(store: Pick<GroupStore, "group">, problem: string): StoreFailure {
  const what = `the checkpoint of group ${store.group} has valid checksums, but this version cannot load it (${problem})`;
  const advice =
    "nothing was changed: run the version that wrote it, or start with an empty data directory to resync from the other nodes";
  return { code: "io", message: `${what}; ${advice}` };
}

function createRaft(
  options: OpenReplicaOptions,
  {
    meta,
    group,
    newestVector,
  }: {
    readonly meta: CheckpointMeta | undefined;
    readonly group: GroupMeta | undefined;
    readonly newestVector: NewestVector | undefined;
  },
): Raft {
  const recovered = options.log ?? options.store.recovered;
  const initial: MembershipAt = { index: logIndex(0), membership: options.initialMembers };
  const membership = group?.membership ?? initial;
  return new Raft(
    options.raft,
    {
      hardState: hardStateFor(options, recovered.hardState, membership),
      base: recovered.base,
      termRuns: recovered.termRuns,
      lastIndex: recovered.last.index,
      tail: [],
      applied: logIndex(meta?.index ?? recovered.base.index),
      membership,
      membershipEntries: recovered.membershipEntries,
      boot: options.boot,
      probation: options.probation,
      isFounder: options.log !== undefined,
      recorded: group?.recorded ?? [],
      newestVector,
      nowMs: options.nowMs(),
    },
    options.random,
  );
}

/** Returns the recovered hard state or, if there is none, the initial one. */
function hardStateFor(
  options: OpenReplicaOptions,
  recovered: HardState | undefined,
  membership: MembershipAt,
): HardState {
  if (recovered !== undefined) return recovered;
  const me: NodeId = options.raft.id;
  const own = membership.membership.members.find((member) => member.id === me);
  return {
    term: term(0),
    vote: 0,
    incarnation: options.probation ? incarnation(0) : (own?.incarnation ?? incarnation(0)),
    commit: logIndex(0),
  };
}
