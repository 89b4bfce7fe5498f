/**
 * Restores one backup of the run onto a new cluster, usually of another size. Each group must start with the messages
 * that the model had at its snapshot. The cluster must then settle and complete the transfers between groups that were
 * in progress, without losing or duplicating a message. The messages of the job workload are not counted, because
 * its schedules, slots and times to live add and remove messages in the new cluster. The copies of topics are
 * followed one by one, in topics/restored-copies.ts, and waiting parents in jobs/restored-parents.ts. Costs, pauses and
 * group limits are compared in jobs/restored-groups.ts.
 */

import { type GroupId, must } from "@kqueuey/base";
import { isTopicName, type QueueMachine, SETTING_PREFIX } from "@kqueuey/queue";
import { LEAVING } from "@kqueuey/replica";
import type { Message } from "../auditor/model.ts";
import type { Backup } from "../cluster/backup.ts";
import { GROUP, SimCluster, type TakenBackup } from "../cluster/cluster.ts";
import { groupConfigOf } from "../cluster/node-config.ts";
import { restore } from "../cluster/restore-node.ts";
import { whyUnsettled } from "../cluster/settled-layout.ts";
import type { MessageId } from "../history/event.ts";
import { deleteSteps } from "../workload/admin-requests.ts";
import { JOB_QUEUE_PREFIX } from "../workload/jobs/job-plan.ts";
import { RequestIds } from "../workload/request-ids.ts";
import { SHORTAGE_QUEUE_PREFIX } from "../workload/shortage/shortage-plan.ts";
import { SUBSCRIBER_PREFIX } from "../workload/topics/topic-plan.ts";
import type { Checker, Violation } from "./checker.ts";
import { RestoredGroups } from "./jobs/restored-groups.ts";
import { RestoredParents } from "./jobs/restored-parents.ts";
import type { ObservedGroups } from "./observed-groups.ts";
import {
  discardBlockedCopies,
  liftMaximumLengths,
  RestoredCopies,
} from "./topics/restored-copies.ts";
import { ViolationList } from "./violation-list.ts";

const NODE_COUNTS = [1, 3, 3, 4, 5];
const GROUPS = { zones: 0, deadAfterMs: 600_000, handOverAfterMs: 500 };
const SETTLE_LIMIT_MS = 60_000;
const POLL_INTERVAL_MS = 50;
/** Messages with a shorter retention may expire in the restored cluster. */
const LASTING_RETENTION_MS = 3_600_000;

/** What the model says about a backup. */
interface Expected {
  readonly backup: Backup;
  /** The number of messages in each group, including its outboxes. */
  readonly counts: ReadonlyMap<GroupId, number>;
  /** The number of messages once all transfers have completed. */
  readonly total: number;
  /** How many of those are dead letters in transit that neither queue can take, so that they may be dropped. */
  readonly undeliverable: number;
  /** The number of messages that are in an outbox although they have arrived, plus the waiting copies and parents. */
  readonly unsettled: number;
  readonly copies: RestoredCopies;
  readonly parents: RestoredParents;
  readonly groups: RestoredGroups;
}

/** Starts a cluster from a backup at the end of the run. */
export class RestoredBackup implements Checker {
  readonly name = "restored-backup";
  readonly promise = "a restored cluster has each message of the backup exactly once";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups: ObservedGroups;

  constructor(groups: ObservedGroups) {
    this.#groups = groups;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(): void {
    const all = this.#groups.cluster.backups.flatMap((taken) => this.#expectedOf(taken) ?? []);
    // A restore costs about a fifth of a run, so only the backup with the most transfers to complete is restored.
    const expected = all.toSorted((a, b) => a.unsettled - b.unsettled).at(-1);
    const what = expected && this.#check(expected);
    if (what !== undefined) {
      this.#violations.report(`the backup made at ${expected?.backup.madeAtMs}: ${what}`);
    }
  }

  #expectedOf({ indexes, contents: backup }: TakenBackup): Expected | undefined {
    if (backup === undefined) return undefined;
    const deleted = this.#deletedQueuesAt(indexes.get(GROUP) ?? 0);
    let undeliverable = 0;
    const counts = new Map<GroupId, number>();
    /** The last queue that each message had reached. */
    const latest = new Map<MessageId, { readonly atMs: number; readonly isPresent: boolean }>();
    for (const [group, index] of indexes) {
      const { auditor, log } = must(this.#groups.audits.get(group), "the group's model");
      const isPresent = ({ leftAt }: Message): boolean => leftAt === 0 || leftAt > index;
      const arrived = auditor.rules.messages.filter(
        ({ arrivedAt, queue }) => arrivedAt <= index && isCounted(queue),
      );
      counts.set(group, arrived.filter(isPresent).length);
      for (const message of arrived) {
        const last = message.departures.at(-1);
        if (isPresent(message) && last?.isSurvivor === true && deleted.has(last.target))
          undeliverable += 1;
        const atMs = log.timeOf(message.arrivedAt);
        if (atMs < (latest.get(message.id)?.atMs ?? 0)) continue;
        latest.set(message.id, { atMs, isPresent: isPresent(message) });
      }
    }
    const total = [...latest.values()].filter(({ isPresent }) => isPresent).length;
    const copies = new RestoredCopies(this.#groups.audits, indexes);
    const parents = new RestoredParents(this.#groups.audits, indexes);
    const unsettled = sum([...counts.values()]) - total + copies.waiting + parents.waiting;
    const groups = new RestoredGroups(this.#groups.audits, indexes);
    return { backup, counts, total, undeliverable, unsettled, copies, parents, groups };
  }

  #deletedQueuesAt(index: number): Set<number> {
    const { catalogue } = must(this.#groups.audits.get(GROUP), "the model of group 0").auditor;
    const changes = [...catalogue.changes.values()].flat();
    return new Set(
      changes.filter((each) => !each.isActive && each.index <= index).map(({ id }) => id),
    );
  }

  #check(expected: Expected): string | undefined {
    const { backup, counts, total, undeliverable, copies, parents, groups } = expected;
    const { random, world } = this.#groups.cluster;
    const nodes = random.pick(NODE_COUNTS);
    const first = new FirstStates();
    const cluster = new SimCluster({
      seed: random.nextU32(),
      nodes,
      observers: [first.observerOf(GROUP)],
      groups: {
        configOf: (id) => groupConfigOf(id, nodes, GROUPS),
        observersOf: (group) => [first.observerOf(group)],
      },
    });
    cluster.world.runFor(world.nowMs);
    for (const id of cluster.ids) {
      const result = restore(cluster, id, backup);
      if (result !== "done") return `node ${id} of ${nodes} was not restored: ${result}`;
    }
    cluster.startAll();
    const why = settle(cluster);
    if (why !== undefined) return `the cluster of ${nodes} nodes did not settle: ${why}`;
    for (const [group, count] of counts) {
      const found = first.counts.get(group);
      if (found !== count) return `group ${group} starts with ${found} messages, not ${count}`;
    }
    const found = sum(leadingMachines(cluster).map((machine) => messagesOf(machine)));
    const isRight = found <= total && (found >= total - undeliverable || first.mayShrink);
    if (!isRight) return `the restored cluster has ${found} messages, not ${total}`;
    const machines = leadingMachines(cluster);
    return (
      copies.findDifference(machines, first.hasPendingChanges) ??
      parents.findDifference(machines) ??
      groups.findDifference(machines)
    );
  }
}

/** Records the state of each group when its first replica has been loaded. */
class FirstStates {
  readonly counts = new Map<GroupId, number>();
  /** True if messages may expire, or if a purge or a deletion may not have reached its data group yet. */
  mayShrink = false;
  /** True if a change of a queue had not reached its data group yet. */
  hasPendingChanges = false;

  observerOf(group: GroupId): Checker {
    const stepped: Checker["stepped"] = ({ replica: { machine } }) => {
      if (this.counts.has(group)) return;
      this.counts.set(group, messagesOf(machine));
      const retentions = machine
        .queueIds()
        .flatMap((id) => machine.describe(id) ?? [])
        .filter(isCounted)
        .map(({ attributes }) => attributes.retentionMs);
      this.mayShrink ||= Math.min(...retentions) < LASTING_RETENTION_MS;
      this.hasPendingChanges ||=
        machine.remoteQueues.unconfirmed.size + machine.unfinished(1).length > 0;
      this.mayShrink ||= this.hasPendingChanges;
    };
    return { name: "first-state", promise: "the state is recorded", violations: [], stepped };
  }
}

/** Runs until the layout has settled and nothing is in transit. Returns the obstacle if that takes too long. */
function settle(cluster: SimCluster): string | undefined {
  const ids = new RequestIds(0);
  let why: string | undefined = "it has not started";
  for (let ms = 0; ms < SETTLE_LIMIT_MS && why !== undefined; ms += POLL_INTERVAL_MS) {
    cluster.world.runFor(POLL_INTERVAL_MS);
    const [exit] = cluster.fatalExits;
    if (exit !== undefined) return `node ${exit.node} exited: ${exit.reason}`;
    cancelRemovals(cluster, ids);
    liftMaximumLengths(cluster, ids);
    discardBlockedCopies(cluster);
    why = whyUnsettled(cluster);
    const isMoving = leadingMachines(cluster).some(({ transfers }) => !transfers.isIdle);
    if (isMoving) why ??= "messages stay in an outbox";
    if (leadingMachines(cluster).some(({ unreported }) => !unreported.isEmpty))
      why ??= "blocks of places stay unreported";
  }
  const broken = leadingMachines(cluster).map((machine) => machine.checkInvariants());
  return why ?? broken.find((what) => what !== undefined);
}

/**
 * Deletes the settings that mark nodes of the old cluster as leaving, so that the new nodes with the same ids keep
 * their replicas. A real node does this on its first start, in server code that the simulator does not run.
 */
function cancelRemovals(cluster: SimCluster, ids: RequestIds): void {
  const leader = cluster.leader();
  const machine = cluster.leadingReplica()?.machine;
  if (leader === undefined || machine === undefined) return;
  for (const { name } of machine.settings(LEAVING)) {
    const id = must(machine.findQueue(SETTING_PREFIX + name), "the setting's record").queueId;
    for (const { request } of deleteSteps({ name, id, group: GROUP }, () => ids.next())) {
      cluster.engine(leader)?.call(GROUP, request, () => undefined);
    }
  }
}

function leadingMachines(cluster: SimCluster): QueueMachine[] {
  return cluster.activeGroups.flatMap((group) => cluster.leadingReplica(group)?.machine ?? []);
}

function messagesOf(machine: QueueMachine): number {
  const views = machine.queueIds().flatMap((id) => machine.describe(id) ?? []);
  const counted = views.filter(isCounted);
  const remnants = machine.transfers.remnants().filter(isCounted);
  return sum([
    ...counted.map((view) => view.available + view.inFlight + view.delayed + view.outbox),
    ...remnants.map(({ messages }) => messages),
  ]);
}

function isCounted({ name }: { readonly name: string }): boolean {
  return (
    !name.startsWith(JOB_QUEUE_PREFIX) &&
    !name.startsWith(SHORTAGE_QUEUE_PREFIX) &&
    !name.startsWith(SUBSCRIBER_PREFIX) &&
    !isTopicName(name)
  );
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
