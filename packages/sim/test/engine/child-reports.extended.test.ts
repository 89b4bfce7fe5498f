/** Tests how real engines carry the endings of children to their parents, across groups, partitions and failures. */
import { crc32 } from "node:zlib";
import { groupId, must } from "@kqueuey/base";
import {
  asKeyHash,
  DEAD_LETTER_NOW,
  encodeChangeMessage,
  encodeSendJobs,
  NO_REQUEST_ID,
  queueId,
  sequence,
} from "@kqueuey/queue";
import { decodeFrame, encoded } from "@kqueuey/replica/testing";
import { describe, expect, test } from "vitest";
import { encodeCommand } from "../../../queue/test/commands.ts";
import { GROUP, receiveOf } from "../../../replica/test/engine-inputs.ts";
import { completeOf, jobOf, textsOf } from "../../../replica/test/job-commands.ts";
import { backupOfAllGroups, clusterFromBackup } from "../harness/backups.ts";
import { FanInCluster } from "../harness/fan-in-cluster.ts";
import { keyOf } from "../harness/scripted-cluster.ts";

const DAY_MS = 86_400_000;

function indexes(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index);
}

/** Creates a queue of parents and a queue of children, in groups whose leaders are different nodes. */
function pipeline(cluster = new FanInCluster()) {
  const parents = cluster.create("parents", { group: cluster.home });
  const group = must(
    cluster.others.find((each) => cluster.leaderOf(each) !== cluster.leaderOf(cluster.home)),
    "a group with another leader",
  );
  return { cluster, parents, group, children: cluster.create("children", { group }) };
}

describe("the reports of children", () => {
  test.each(["its own", "another"])(
    "release a parent in %s group after its last child, and the nodes then become quiescent",
    (which) => {
      const { cluster, parents, children: elsewhere } = pipeline();
      const children =
        which === "another" ? elsewhere : cluster.create("near", { group: cluster.home });
      const parent = cluster.sendParent(parents, 3);
      cluster.sendChildren(children, parent, [0, 1]);
      cluster.drain(children);
      expect(cluster.countsOf(parent)).toMatchObject({ total: 3, done: 2, failed: 0 });
      expect(cluster.take(parents).grant.count).toBe(0);
      cluster.sendChildren(children, parent, [2]);
      const last = cluster.take(children);
      expect(last.grant.hasPlace).toEqual(Uint8Array.of(1));
      last.execute(completeOf(last.grant));
      expect(cluster.take(parents, 50).grant.children).toMatchObject([{ total: 3, done: 3 }]);
      expect(cluster.resolve(parent)).toMatchObject({ status: "running", children: { done: 3 } });
      expect(cluster.resolve(parent).waitingAt).toBeUndefined();
      cluster.until(() => cluster.nodes.every(({ engine }) => engine.isQuiescent));
      expect(cluster.hasReportedAll).toBe(true);
    },
  );

  test("leave a quiescent node when a child expires there", () => {
    const { cluster, parents, children } = pipeline();
    const parent = cluster.sendParent(parents, 1, { allowFailures: true });
    cluster.sendChildren(children, parent, [0], () => ({ ttlMs: 6_000 }));
    cluster.until(() => cluster.nodes.every(({ engine }) => engine.isQuiescent));
    expect(cluster.machine(cluster.home).available(parents)).toBe(0);
    cluster.until(() => cluster.machine(cluster.home).available(parents) === 1);
    expect(cluster.countsOf(parent)).toMatchObject({ failed: 1, failedIndexes: [0] });
  });

  test("wait for an unavailable group without delaying those to other groups, and survive a failover", () => {
    const { cluster, parents, children, group } = pipeline();
    const near = cluster.sendParent(cluster.create("near", { group }), 1);
    const far = cluster.sendParent(parents, 1);
    cluster.cut(cluster.home);
    for (const parent of [far, near]) {
      cluster.sendChildren(children, parent, [0]);
      cluster.drain(children);
    }
    expect(cluster.take(near.address.queueId, 50).grant.count).toBe(1);
    cluster.pass(15_000);
    expect(cluster.call(cluster.node, far.lookup, cluster.home)).toMatchObject({
      code: "UNAVAILABLE",
    });
    expect([...cluster.machine(group).unreported.groups()]).toEqual([cluster.home]);
    cluster.leaderOf(group).kill();
    cluster.heal();
    cluster.until(() => cluster.hasReportedAll);
    cluster.pass(3_000);
    expect(cluster.countsOf(far)).toMatchObject({ done: 1 });
  });

  test("are dropped for a deleted queue, and for a queue in a group that does not exist", () => {
    const { cluster, parents, children } = pipeline();
    const parent = cluster.sendParent(parents, 1);
    cluster.delete(parents);
    cluster.sendChildren(children, parent, [0]);
    cluster.sendChildren(children, { address: { ...parent.address, group: groupId(9) } }, [0]);
    expect(cluster.drain(children)).toHaveLength(2);
    cluster.until(() => cluster.hasReportedAll);
  });

  test("are kept for an unknown group while the catalogue does not know the queue", () => {
    const { cluster, children } = pipeline();
    const address = { group: groupId(9), queueId: queueId(2 ** 40), sequence: sequence(1) };
    cluster.sendChildren(children, { address }, [0]);
    cluster.drain(children);
    expect(cluster.pass(20_000, () => cluster.hasReportedAll)).toBe(false);
  });

  test("arrive after a restore if the backup was taken while they were waiting", () => {
    const { cluster, parents, children } = pipeline();
    const parent = cluster.sendParent(parents, 3);
    cluster.sendChildren(children, parent, [0, 1]);
    cluster.drain(children);
    cluster.until(() => cluster.hasReportedAll);
    cluster.blockDeliveries(cluster.leaderOf(cluster.home));
    cluster.sendChildren(children, parent, [2]);
    cluster.drain(children);
    const backup = backupOfAllGroups(cluster.cluster, cluster.node.id);
    expect(cluster.resolve(parent).children).toMatchObject({ done: 2 });
    const restored = clusterFromBackup(backup, cluster.cluster.world.nowMs + DAY_MS);
    restored.pass(1_000);
    expect(
      restored.call(restored.nodeOf(1), receiveOf(parents, 9_000), cluster.home),
    ).toMatchObject({
      grant: { children: [{ total: 3, done: 3 }] },
    });
  });
});

test("a node that has not reported its features since it reconnected sees that a message is a waiting parent", () => {
  const { cluster, parents } = pipeline();
  const { id } = cluster.sendParent(parents, 2).lookup;
  const leaders = [cluster.node, cluster.leaderOf(cluster.home)];
  const node = must(
    cluster.nodes.find((each) => !leaders.includes(each)),
    "a third node",
  );
  cluster.delivers = ({ from, to, bytes }) =>
    from !== node || to !== leaders[1] || decodeFrame(bytes)?.kind !== "features";
  node.kill();
  node.start();
  cluster.pass(1_000);
  cluster.until(() => node.engine.isMetadataCurrent);
  const query = { kind: "explain", queueId: parents, id } as const;
  expect(cluster.call(node, { kind: "inspect", query }, cluster.home)).toMatchObject({
    result: { message: { view: { job: { waitsForChildren: true, children: { total: 2 } } } } },
  });
});

describe("the courier", () => {
  test("carries a place to a dead-letter queue in another group and back, where it can still become done", () => {
    const { cluster, parents, group } = pipeline();
    const dead = cluster.create("dead", { group: cluster.home });
    const deadLetter = { queueId: dead, group: cluster.home, maximumReceives: 5 };
    const children = cluster.create("failing", { group, deadLetter });
    const parent = cluster.sendParent(parents, 1);
    cluster.sendChildren(children, parent, [0]);
    const { grant, execute } = cluster.take(children);
    const leases = [[grant.sequences[0] ?? 0, grant.tokens[0] ?? 0, DEAD_LETTER_NOW] as const];
    execute(encodeCommand({ op: "fail", queue: children, leases }));
    expect(cluster.countsOf(parent)).toMatchObject({ done: 0, failedIndexes: [0] });
    cluster.execute(encodeCommand({ op: "startMove", queue: dead, task: 1 }), cluster.home);
    cluster.until(() => cluster.depths(children)[0] === 1);
    cluster.drain(children);
    expect(cluster.countsOf(parent)).toMatchObject({ done: 1, failed: 0, failedIndexes: [] });
  });

  test.each([1, 2])("passes a place to an heir in a queue with %s partitions", (partitions) => {
    const { cluster, parents, children } = pipeline();
    const target = cluster.create("second", {
      group: cluster.home,
      ...(partitions > 1 && { partitions }),
    });
    const parent = cluster.sendParent(parents, 1);
    cluster.sendChildren(children, parent, [0]);
    const { grant, execute } = cluster.take(children);
    const heir = { target, isFifo: false, ...jobOf("heir", { inheritsParent: true }) };
    execute(completeOf(grant, "", [heir]));
    expect(cluster.countsOf(parent)).toMatchObject({ done: 0, failed: 0 });
    expect(cluster.drain(target)).toEqual(["heir"]);
    expect(cluster.countsOf(parent)).toMatchObject({ done: 1 });
  });

  test("fails the place of an heir whose queue has been deleted", () => {
    const { cluster, parents, children } = pipeline();
    const target = cluster.create("second", { group: cluster.home });
    const parent = cluster.sendParent(parents, 1);
    cluster.sendChildren(children, parent, [0]);
    cluster.delete(target);
    const { grant, execute } = cluster.take(children);
    const heir = { target, isFifo: false, ...jobOf("heir", { inheritsParent: true }) };
    execute(completeOf(grant, "", [heir]));
    cluster.pass(1_000);
    expect(cluster.countsOf(parent)).toMatchObject({ done: 0, failed: 1 });
  });

  test("sends a follow-up message that is a keyed child with its place", () => {
    const { cluster, parents, children } = pipeline();
    const target = cluster.create("second", { partitions: 2 });
    const parent = cluster.sendParent(parents, 2);
    cluster.sendChildren(children, parent, [0]);
    const { grant, execute } = cluster.take(children);
    const place = { index: 1, ...parent.address };
    const child = jobOf("keyed", { place, deduplicationKey: asKeyHash(new Uint8Array(16)) });
    execute(completeOf(grant, "", [{ target, isFifo: false, ...child }]));
    expect(cluster.countsOf(parent)).toMatchObject({ done: 1, failed: 0 });
    expect(cluster.drain(target)).toEqual(["keyed"]);
    expect(cluster.countsOf(parent)).toMatchObject({ done: 2 });
  });
});

describe("fan-in with partitioned queues", () => {
  test("children keep their places in a send that is divided by slot, and in a keyed send that needs a claim", () => {
    const cluster = new FanInCluster();
    const parent = cluster.sendParent(cluster.create("parents", { partitions: 3 }), 10);
    const children = cluster.create("children", { partitions: 3 });
    expect(
      cluster.sendChildren(children, parent, indexes(9), (index) => ({ slot: `s${index}` })),
    ).toMatchObject({ kind: "sentEach" });
    const messages = [jobOf("keyed", { slot: "k", place: { index: 9, ...parent.address } })];
    const keyed = { requestId: keyOf("9"), queueId: children, isFifo: false, messages };
    const command = encoded((writer) => encodeSendJobs(writer, keyed, crc32), undefined);
    for (const replayed of [false, true])
      expect(cluster.ask(children, { kind: "command", command })).toMatchObject({
        outcome: { replayed },
      });
    expect(cluster.drain(children)).toHaveLength(10);
    expect(cluster.countsOf(parent)).toMatchObject({ total: 10, done: 10 });
  });

  test("a waiting parent keeps its address and its partition when the partitions are reduced", () => {
    const drainWindows = { retryMs: 1_000, keyMs: 2_000 };
    const limits = {
      waitingPollsMax: 10,
      proposedBytesMax: 2 ** 20,
      checkpointEveryBytes: 2 ** 22,
      slowSyncMs: 600,
    };
    const cluster = new FanInCluster({ limits: { drainWindows, ...limits } });
    const parents = cluster.create("parents", { partitions: 3 });
    const parent = cluster.sendParent(parents, 1);
    const partitions = () => cluster.machine(GROUP).catalogueEntry(parents)?.partitions ?? [];
    cluster.repartition(parents, 1);
    cluster.until(() => partitions().length === 2 && partitions()[0]?.stage === "quiet");
    cluster.pass(5_000);
    expect(cluster.resolve(parent).waitingAt).toEqual(parent.address);
    const children = cluster.create("children");
    cluster.sendChildren(children, parent, [0]);
    cluster.drain(children);
    expect(cluster.countsOf(parent)).toMatchObject({ done: 1 });
    expect(cluster.drain(parents)).toEqual(["parent"]);
    cluster.until(() => partitions().length === 1);
  });

  test("the stalled parents of all partitions are added up, and a forced reschedule releases one", () => {
    const cluster = new FanInCluster();
    const parents = cluster.create("parents", { partitions: 3 });
    const [first] = indexes(3).map(() => cluster.sendParent(parents, 1));
    const { address } = must(first, "a parent");
    const backup = backupOfAllGroups(cluster.cluster, cluster.node.id);
    const later = clusterFromBackup(backup, cluster.cluster.world.nowMs + 2 * DAY_MS);
    later.pass(3_000);
    const [node, group] = [later.nodeOf(1), cluster.groupOf(parents)];
    expect(later.call(node, { kind: "describe", queueId: parents }, group)).toMatchObject({
      jobCounts: { stalledParents: 3 },
    });
    const page = {
      search: "",
      names: [],
      sort: "name",
      descending: false,
      offset: 0,
      limit: 9,
    } as const;
    expect(
      later.call(node, { kind: "inspect", query: { kind: "stats", ...page } }, address.group),
    ).toMatchObject({
      result: {
        activity: { stalledParents: 1, queues: [{ id: address.queueId, stalledParents: 1 }] },
      },
    });
    const change = {
      action: "reschedule",
      message: address.sequence,
      acceptsIncomplete: true,
    } as const;
    const command = encoded(encodeChangeMessage, {
      requestId: NO_REQUEST_ID,
      queueId: address.queueId,
      ...change,
    });
    later.call(node, { kind: "command", command }, address.group);
    expect(textsOf(later.call(node, receiveOf(parents), group))).toEqual(["parent"]);
  });
});
