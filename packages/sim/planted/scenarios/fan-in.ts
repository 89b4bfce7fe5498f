/** The scenarios of fan-in whose faults exceed the fault budget: a body that is lost, and the recovery of a group. */
import { assert, must } from "@kqueuey/base";
import type { JobOptions, ParentAddress, ResultView } from "@kqueuey/queue";
import { describeCounts } from "../../src/auditor/jobs/fan-in-model.ts";
import type { Violation } from "../../src/checkers/checker.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";
import type { MessageId } from "../../src/history/event.ts";
import { resultRequest, sendJobsRequest } from "../../src/workload/jobs/job-requests.ts";
import { responseOf } from "../../src/workload/response.ts";
import { recoverAfterLoss, startCluster } from "./group-recovery.ts";
import { NO_VIOLATIONS, violationOf } from "./operations.ts";
import { ScriptedTopic } from "./scripted-topic.ts";

const [PARENTS, CHILDREN] = ["sub-1", "sub-2"];
/** A report takes far less time than this. */
const REPORT_MS = 1_000;
const DISCARD_ROUNDS_MAX = 240;

/** Discards a child whose body is corrupt on all nodes, and reports a place that does not count as failed. */
export function lostChild(on: SimCluster): readonly Violation[] {
  const cluster = new SimCluster({
    seed: on.random.nextU32(),
    nodes: 3,
    cacheBytesMax: 0,
    pooling: { tailBytesMax: 0 },
    groups: { configOf: () => ({}), observersOf: () => [] },
  });
  cluster.startAll();
  const family = new ScriptedFamily(cluster, [1, 2]);
  const parent = family.sendParent(2);
  family.sendChild("lost-child", parent, 0);
  family.sendChild("intact-child", parent, 1);
  cluster.world.runFor(REPORT_MS);
  for (const id of cluster.ids) {
    const disk = cluster.disk(id);
    for (const { path } of disk.files()) {
      const at = Buffer.from(disk.contents(path)).indexOf("lost-child");
      if (at >= 0) disk.flipBit(path, at, 3);
    }
  }
  assert(family.drain(CHILDREN).join() === "intact-child", "only the intact child is delivered");
  const { group } = family.queues.queue(CHILDREN);
  const leader = must(cluster.leadingReplica(group), "a leader of the children's group");
  const lost = leader.lost.list(10);
  for (const id of cluster.ids) cluster.replica(id, group)?.discardLost(lost, () => undefined);
  for (let round = 0; round < DISCARD_ROUNDS_MAX && leader.storeStats.liveBodies > 0; round++)
    family.drain(CHILDREN);
  const promise = "a child whose body is lost fails its place";
  return family.expectWaiting(promise, parent, "1 of 2 done and 1 failed [0]");
}

/**
 * Recovers the group of the parents from a replica that has missed one parent and one report. The children of the lost
 * parent must not count for a later one, and the surviving parent must wait until its lost place is done again.
 */
export function recoveredParents(on: SimCluster): readonly Violation[] {
  const cluster = startCluster(on.random.nextU32());
  // The children are in group 0, which keeps its quorum.
  const family = new ScriptedFamily(cluster, [1, 0]);
  const survivor = family.sendParent(2);
  cluster.world.runFor(REPORT_MS);
  recoverAfterLoss(cluster, family.queues.queue(PARENTS).group, () => {
    family.sendChild("lost report", survivor, 0);
    family.drain(CHILDREN);
    family.sendChild("orphan", family.sendParent(1), 0);
    family.sendChild("late report", survivor, 1);
  });
  const later = family.sendParent(1);
  family.drain(CHILDREN);
  const promise = "a recovery never releases a parent early, and later reports still arrive";
  const waiting = [
    ...family.expectWaiting(promise, later, "0 of 1 done and 0 failed []"),
    ...family.expectWaiting(promise, survivor, "1 of 2 done and 0 failed []"),
  ];
  family.sendChild("repeated", survivor, 0);
  family.drain(CHILDREN);
  const released = family.drain(PARENTS).join();
  return released === "parent of 2" ? waiting : violationOf(promise, `[${released}] ran`);
}

interface SentParent {
  readonly id: MessageId;
  readonly address: ParentAddress;
}

/** Sends parents to one queue and children to another. */
class ScriptedFamily {
  /** Only the two queues are used, and not their topic. */
  readonly queues: ScriptedTopic;
  readonly #cluster: SimCluster;

  constructor(cluster: SimCluster, groups: readonly [parents: number, children: number]) {
    this.#cluster = cluster;
    this.queues = new ScriptedTopic(cluster, { subscribers: groups.map((group) => ({ group })) });
  }

  sendParent(children: number): SentParent {
    const id = this.#send(PARENTS, `parent of ${children}`, { children });
    return { id, address: must(this.#lookUp(id)?.waitingAt, "the address of a new parent") };
  }

  sendChild(body: string, { address }: SentParent, index: number): void {
    this.#send(CHILDREN, body, { place: { index, ...address } });
  }

  /** Acknowledges the messages of a queue, and leaves time for the reports. */
  drain(name: string): string[] {
    return this.queues.drain(name, REPORT_MS);
  }

  expectWaiting(promise: string, { id }: SentParent, counts: string): readonly Violation[] {
    const { children, waitingAt } = this.#lookUp(id) ?? {};
    const has = describeCounts(children);
    if (waitingAt !== undefined && has === counts) return NO_VIOLATIONS;
    return violationOf(promise, `${id} ${waitingAt ? "waits" : "no longer waits"} with ${has}`);
  }

  #send(name: string, body: string, options: JobOptions): MessageId {
    const queue = this.queues.queue(name);
    const job = { queue, body, group: undefined, delayMs: undefined, ...options };
    const reply = this.queues.call(sendJobsRequest(queue, [job], this.queues.ids.next()));
    const response = responseOf(reply, false);
    assert(response.kind === "sent", "the message is stored");
    return must(response.messageIds[0], "the id of the message");
  }

  #lookUp(messageId: MessageId): ResultView | undefined {
    const secret = must(this.#cluster.leadingReplica()?.machine.secret, "the cluster's secret");
    const request = resultRequest(this.queues.queue(PARENTS), { messageId, waitMs: 0 }, secret);
    const reply = this.queues.call(request);
    return reply.kind === "result" ? reply.result : undefined;
  }
}
