/** Tests the recovery of one data group from end to end, on real engines in memory. */
import { encodeUtf8, type GroupId, must, nodeId } from "@kqueuey/base";
import { METADATA_GROUP } from "@kqueuey/replica";
import { describe, expect, test, vi } from "vitest";
import { TopicBench } from "../../test/topic-bench.ts";
import { type RecoverCommand, recoverGroup } from "../api/admin/recover-group.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import type { MemoryNode } from "../testing/memory-node.ts";
import {
  backUp,
  restoreCluster,
  salvagedFile,
  salvageOf,
  settle,
} from "./testing/group-backups.ts";
import { CALL, User } from "./testing/user.ts";

const FIRST_TERM_OF_ERA_1 = 2 ** 32;

/** A cluster with three replicas per group, and the three nodes that hold the queue `jobs`. */
class Scene {
  readonly cluster: MemoryCluster;
  readonly user: User;
  readonly group: GroupId;
  readonly survivor: MemoryNode;
  readonly doomed: readonly MemoryNode[];

  /** Group 0 has five voters, so it survives the loss of two nodes, or of three if one of them does not vote. */
  static async start(nodes = 5): Promise<Scene> {
    const cluster = new MemoryCluster({ nodes, requestTimeoutMs: 5_000 });
    cluster.leader.engine.configurePlanner({ replicas: 3 }, () => undefined);
    cluster.advanceUntil("every group has three replicas", () =>
      cluster.nodes.every(({ engine }) => {
        const plan = engine.plan();
        const isPlaced = engine.layout?.groups.every(
          (placement) => placement.nodes.length === 3 && placement.leaving.length === 0,
        );
        return isPlaced === true && plan?.running.length === 0 && plan.next.length === 0;
      }),
    );
    cluster.leader.engine.configurePlanner({ isStopped: true }, () => undefined);
    cluster.advance(1_000);
    const user = new User(cluster);
    // The last queue is in the last group, which is the one on the nodes with the highest ids.
    let group = METADATA_GROUP;
    for (let count = 1; count <= nodes; count++)
      group = await user.create(count === nodes ? "jobs" : `other-${count}`);
    return new Scene(user, group);
  }

  constructor(user: User, group: GroupId) {
    this.user = user;
    this.cluster = user.cluster;
    this.group = group;
    const leader = this.cluster.leaderOf(group);
    const [survivor, other] = this.holders().filter((node) => node !== leader);
    this.survivor = must(survivor, "a follower");
    this.doomed = [leader, must(other, "another follower")];
    const outsider = this.cluster.nodes.find((node) => !this.holders().includes(node));
    user.node = must(outsider, "a node without a replica");
  }

  /** The running nodes that have a replica of the group. */
  holders(): readonly MemoryNode[] {
    return this.cluster.nodes.filter((node) => node.isUp && node.engine.replica(this.group));
  }

  /** Crashes nodes, and waits until the others have noticed. */
  lose(nodes: readonly MemoryNode[] = this.doomed): void {
    this.cluster.advance(200);
    for (const node of nodes) this.cluster.crash(node);
    this.cluster.advance(5_000);
  }

  /** Runs `work` while the survivor is down, and then loses the other two replicas. */
  async loseAfter(work: () => Promise<unknown>): Promise<void> {
    this.lose([this.survivor]);
    await work();
    for (const node of this.doomed) this.cluster.crash(node);
    this.cluster.restart(this.survivor);
    this.cluster.advance(8_000);
  }

  recover(command: Omit<RecoverCommand, "group"> = { from: this.survivor.id }): Promise<object> {
    const { engine } = this.cluster.leader;
    return settle(this.cluster, recoverGroup(engine, { group: this.group, ...command }));
  }

  /** Waits until three replicas have the same state in the new era, and no other replica is left. */
  awaitReplicas(): void {
    this.cluster.advanceUntil("three replicas agree", () => {
      const replicas = this.holders().flatMap(({ engine }) => engine.replica(this.group) ?? []);
      const table = this.cluster.leader.engine.groups;
      const reported = this.cluster.nodes.filter(({ id }) =>
        table.reportOf(nodeId(id))?.replicas.some(({ group }) => group === this.group),
      );
      return (
        replicas.length === 3 &&
        reported.length === 3 &&
        replicas.every(({ raft }) => raft.term > FIRST_TERM_OF_ERA_1 && !raft.status().probation) &&
        new Set(replicas.map(({ machine }) => machine.stateHash())).size === 1 &&
        table.leaderOf(this.group)?.membership?.members.every(({ role }) => role === "voter") ===
          true
      );
    });
    const { machine } = must(this.cluster.leaderOf(this.group).engine.replica(this.group), "it");
    expect(machine.checkInvariants()).toBeUndefined();
  }

  /** Returns a queue whose group keeps its quorum without the doomed nodes, and also without the survivor alone. */
  safeQueue(): string {
    const { engine } = this.cluster.leader;
    const safe = engine.layout?.groups.find(
      ({ nodes }) => this.doomed.filter(({ id }) => nodes.includes(nodeId(id))).length < 2,
    );
    const queues = engine.replica(METADATA_GROUP)?.machine.remoteQueues;
    return must(queues?.entriesOf(must(safe, "a safe group").id)[0], "its queue").name;
  }
}

describe("recovering a data group", () => {
  test("a group continues from its survivor, regains its replicas, and can be backed up", async () => {
    const scene = await Scene.start();
    const { cluster, user, survivor, doomed } = scene;
    const other = scene.safeQueue();
    await user.send("jobs", "kept");
    await expect(scene.recover()).rejects.toThrow("has a leader");
    scene.lose();
    await user.send(other, "unaffected");
    await expect(user.send("jobs", "refused")).rejects.toThrow();
    expect(await scene.recover({})).toMatchObject({
      recovered: false,
      survivors: [{ node: survivor.id }],
      lostNodes: doomed.map(({ id }) => id).sort(),
      queues: ["jobs"],
    });
    await expect(scene.recover({ empty: true })).rejects.toThrow("has the most recent data");
    await expect(scene.recover({ from: user.node.id })).rejects.toThrow("most recent data");

    expect(await scene.recover()).toMatchObject({ recovered: true });
    await expect(scene.recover()).rejects.toThrow("has a leader");
    await user.send("jobs", "later");
    scene.awaitReplicas();

    for (const { id: group } of cluster.leader.engine.layout?.groups ?? []) {
      if (cluster.leader.engine.leaderOf(group) > 0) continue;
      const holder = cluster.nodes.find((node) => node.isUp && node.engine.replica(group));
      await settle(cluster, recoverGroup(cluster.leader.engine, { group, from: holder?.id }));
    }
    const file = await backUp(cluster, user.node);
    const copy = new User(await restoreCluster(file, { nodes: 1, startMs: cluster.nowMs() }));
    expect(await copy.texts("jobs")).toEqual(["kept", "later"]);
    expect(await copy.texts(other)).toEqual(["unaffected"]);
    expect(await user.texts("jobs")).toEqual(["kept", "later"]);
  });

  test("the parents that were waiting are named, by a recovery and by an export", async () => {
    const scene = await Scene.start();
    const messageId = await scene.user.send("jobs", "parent", { job: { children: 1 } });
    const waitingParents = { count: 1, first: [{ queue: "jobs", messageId }] };
    scene.lose();
    expect(await scene.recover()).toMatchObject({ recovered: true, waitingParents });
    scene.cluster.advance(1_000);
    const salvage = await salvageOf(scene.cluster, scene.survivor);
    expect(salvage.parentsAtRisk).toEqual(waitingParents);
  });

  test("no id, token or receipt of the lost entries is valid again, and leases end", async () => {
    const scene = await Scene.start();
    const { user } = scene;
    await user.send("jobs", "leased");
    await user.receive("jobs");
    const lost = { id: "", messages: await user.receive("jobs") };
    await scene.loseAfter(async () => {
      lost.id = await user.send("jobs", "lost");
      lost.messages = await user.receive("jobs");
    });
    await scene.recover();

    expect(await user.send("jobs", "new")).not.toBe(lost.id);
    const messages = await user.receive("jobs");
    expect(messages).toMatchObject([
      { body: encodeUtf8("leased"), receiveCount: 1 },
      { body: encodeUtf8("new") },
    ]);
    const [old] = lost.messages;
    expect(messages[0]?.fencingToken).toBeGreaterThan(must(old, "a lost message").fencingToken);
    await user.acknowledge("jobs", old);
    expect(user.view("jobs")?.inFlight).toBe(2);
    scene.awaitReplicas();
  });

  test("a survivor that missed changes to queues gets them before it serves", async () => {
    const scene = await Scene.start();
    const { cluster, user, group } = scene;
    const { broker } = user.node;
    const createInGroup = async (prefix: string): Promise<string> => {
      for (let count = 0; ; count++)
        if ((await user.create(`${prefix}-${count}`)) === group) return `${prefix}-${count}`;
    };
    const deleted = await createInGroup("deleted");
    await user.send("jobs", "purged");
    let created = "";
    await scene.loseAfter(async () => {
      await settle(cluster, broker.purgeQueue(CALL, "jobs"));
      await settle(cluster, broker.deleteQueue(CALL, deleted));
      created = await createInGroup("created");
    });
    await scene.recover();

    expect(await user.texts("jobs")).toEqual([]);
    await user.send(created, "first");
    const { machine } = must(scene.survivor.engine.replica(group), "the survivor's replica");
    expect(machine.queueIds().map((id) => machine.describe(id)?.name)).toEqual(["jobs", created]);
  });

  test.each(["source", "target"])(
    "dead letters flow again if the %s was recovered",
    async (end) => {
      const scene = await Scene.start();
      const { user } = scene;
      // The other group must keep its quorum without the survivor too, which holds while only one node is down.
      const other = scene.safeQueue();
      const [source, target] = end === "source" ? ["jobs", other] : [other, "jobs"];
      await user.setDeadLetterQueue(source, target);
      await scene.loseAfter(async () => {
        await user.deadLetter(source, "first");
        await user.deadLetter(source, "second");
      });
      await scene.recover();

      await user.deadLetter(source, "third");
      const kept = end === "source" ? ["first", "second"] : [];
      expect(await user.texts(target)).toEqual([...kept, "third"]);
    },
  );

  test("two old replicas that return together serve nothing and are replaced", async () => {
    const scene = await Scene.start();
    const { cluster, user, doomed } = scene;
    await user.send("jobs", "kept");
    await scene.loseAfter(() => user.send("jobs", "lost"));
    await scene.recover();
    await user.send("jobs", "new");
    // Without the new layout, the old replicas elect a leader of their own.
    const deaf = doomed.map((node) => {
      cluster.restart(node);
      const onFrame = node.engine.onFrame.bind(node.engine);
      return vi.spyOn(node.engine, "onFrame").mockImplementation((from, channel, bytes) => {
        if (doomed.some(({ id }) => id === from)) onFrame(from, channel, bytes);
      });
    });
    cluster.advanceUntil("the old replicas have a leader", () =>
      doomed.some(({ engine }) => engine.replica(scene.group)?.isServing),
    );
    for (const node of doomed) {
      const send = node.broker.send(CALL, "jobs", [{ body: encodeUtf8("split"), attributes: [] }]);
      await expect(settle(cluster, send)).rejects.toThrow();
    }
    await user.send("jobs", "meanwhile");

    for (const spy of deaf) spy.mockRestore();
    scene.awaitReplicas();
    user.node = must(doomed[0], "a returned node");
    cluster.advanceUntil("the node has caught up", () => user.node.engine.isMetadataCurrent);
    expect(await user.texts("jobs")).toEqual(["kept", "new", "meanwhile"]);
  });

  test("a group without a survivor gets its queues back empty, with new ids", async () => {
    const scene = await Scene.start(7);
    const { user, survivor, doomed } = scene;
    const id = await user.send("jobs", "lost");
    scene.lose([survivor, ...doomed]);
    expect(await scene.recover({})).toMatchObject({ survivors: [], queues: ["jobs"] });
    await expect(scene.recover()).rejects.toThrow("no reachable node has data");

    await scene.recover({ empty: true });
    expect(await user.send("jobs", "new")).not.toBe(id);
    scene.cluster.restart(survivor);
    scene.awaitReplicas();
    expect(await user.texts("jobs")).toEqual(["new"]);
  });

  test("a recovered group has each of its topics at the current version", async () => {
    const scene = await Scene.start();
    const bench = new TopicBench(scene.cluster);
    // Each group gets one topic.
    const topics = ["a", "b", "c", "d", "e"];
    for (const topic of topics) await bench.createTopic(topic);
    const topic = must(
      topics.find((each) => bench.groupOf(`#${each}`) === scene.group),
      "a topic",
    );
    await bench.subscribe(topic, "removed");
    await scene.loseAfter(async () => {
      await bench.unsubscribe(topic, "removed");
      await bench.subscribe(topic, "jobs");
    });
    expect(await bench.describeTopic(topic)).not.toHaveProperty("stats");
    expect(await scene.recover()).toMatchObject({ queues: [`${topic} (topic)`, "jobs"] });
    await bench.publishEach(topic, ["after"]);
    expect(await scene.user.texts("jobs")).toEqual(["after"]);
    const { subscriptions } = await bench.describeTopic(topic);
    expect(subscriptions).toMatchObject([{ queue: "jobs", stats: { delivered: 1 } }]);
  });

  test.each(["a stale replica", "nothing"])(
    "a group that is recovered from %s keeps its configuration",
    async (source) => {
      const scene = await Scene.start(source === "nothing" ? 7 : 5);
      const { cluster, user, survivor } = scene;
      const { broker } = user.node;
      const put = (name: string): Promise<unknown> => {
        const message = { body: encodeUtf8(name), attributes: [] };
        const definition = { timing: { everyMs: 4_000 }, overlap: "skip", message };
        return broker.putSchedule(CALL, "jobs", { name, definition });
      };
      const read = async (): Promise<object> => {
        const { attributes, extra, tags } = await broker.describeQueue(CALL, "jobs");
        const { schedules } = await broker.listSchedules(CALL, "jobs", {});
        const states = schedules.map(({ name, definition, isPaused }) => [
          name,
          definition,
          isPaused,
        ]);
        return { attributes, extra, tags, states };
      };
      const configure = async (): Promise<object> => {
        const jobs = { maxMessages: 50, limit: { inFlight: 20 }, groupLimit: { inFlight: 2 } };
        const deadLetter = { queue: "other-1", maximumReceives: 3 };
        await broker.setQueueAttributes(CALL, "jobs", {
          attributes: { jobs, deadLetter },
          extra: { note: "kept" },
        });
        await broker.pauseQueue(CALL, "jobs", true);
        await broker.deleteSchedule(CALL, "jobs", "deleted");
        await broker.pauseSchedule(CALL, "jobs", { name: "paused", isPaused: true });
        await put("added");
        return read();
      };
      for (const name of ["deleted", "paused"]) await settle(cluster, put(name));
      let before: object | undefined;
      await scene.loseAfter(async () => {
        before = await settle(cluster, configure());
        cluster.advance(5_000);
      });
      if (source === "nothing") scene.lose([survivor]);

      await scene.recover(source === "nothing" ? { empty: true } : { from: survivor.id });
      cluster.advance(5_000);
      expect(await settle(cluster, read())).toEqual(before);
      expect(await user.texts("jobs")).toEqual([]);
      await settle(cluster, broker.pauseQueue(CALL, "jobs", false));
      expect(await user.texts("jobs")).toEqual(["added"]);
    },
  );

  test("a reachable quorum without a leader is refused, and two wiped disks are not one", async () => {
    const scene = await Scene.start();
    const { cluster, user, survivor, doomed, group } = scene;
    await user.send("jobs", "kept");
    const deaf = scene
      .holders()
      .map(({ engine }) => vi.spyOn(must(engine.replica(group), "it"), "onMessage"));
    for (const spy of deaf) spy.mockReturnValue();
    cluster.advance(5_000);
    await expect(scene.recover()).rejects.toThrow("is reachable");
    for (const spy of deaf) spy.mockRestore();

    scene.lose();
    for (const node of doomed) {
      for (const path of ["wal", "groups", "node.meta"]) node.disk.remove(path, () => undefined);
      node.disk.run();
      cluster.restart(node);
    }
    cluster.advance(8_000);
    expect(await scene.recover({})).toMatchObject({ survivors: [{ node: survivor.id }] });
    await scene.recover();
    scene.awaitReplicas();
    expect(await user.texts("jobs")).toEqual(["kept"]);
  });

  test.each([
    ["the survivor", 100],
    ["the survivor", 120],
    ["the survivor", 220],
    ["the leader of group 0", 100],
    ["the leader of group 0", 120],
  ])("the command can be repeated if %s crashes after %i ms", async (who, afterMs) => {
    const scene = await Scene.start();
    const { cluster, user, survivor, group } = scene;
    await user.send("jobs", "kept");
    scene.lose();
    const { leader } = cluster;
    leader.engine.recovery.request({ group, from: nodeId(survivor.id) }, () => undefined);
    cluster.advance(afterMs - 90);
    const crashed = who === "the survivor" ? survivor : leader;
    cluster.crash(crashed);
    cluster.restart(crashed);
    cluster.advance(8_000);

    await scene.recover().catch((error: unknown) => expect(String(error)).toMatch("has a leader"));
    scene.awaitReplicas();
    expect(await user.texts("jobs")).toEqual(["kept"]);
  });
});

describe("exporting stopped nodes of which none has every group", () => {
  test("each group comes from its most advanced replica", async () => {
    const scene = await Scene.start();
    const { cluster, user, survivor } = scene;
    await user.send("jobs", "first");
    scene.lose([survivor]);
    await user.send("jobs", "second");
    cluster.advance(200);
    const nodes = cluster.nodes.filter((node) => node !== scene.doomed[0]);
    const salvages = [];
    for (const node of nodes) salvages.push(await salvageOf(cluster, node));
    expect(salvages[0]?.whyUnusable()).toContain("has no replica of data group");
    const salvage = salvages.reduce((all, next) => all.with(next));
    expect(salvage.whyUnusable()).toBeUndefined();

    const file = await salvagedFile(salvage, ...nodes);
    const copy = new User(await restoreCluster(file, { nodes: 1, startMs: cluster.nowMs() }));
    expect(await copy.texts("jobs")).toEqual(["first", "second"]);
  });

  test("a group that no node has is restored with empty queues and topics, if that is accepted", async () => {
    const { cluster, user, group } = await Scene.start();
    const id = await user.send("jobs", "lost");
    await new TopicBench(cluster).createTopic("events", { partitions: 5 });
    await new TopicBench(cluster).subscribe("events", "jobs");
    cluster.advance(200);
    const salvage = await salvageOf(cluster, user.node);
    expect(salvage.missing).toContain(group);
    expect(salvage.whyUnusable({ acceptsMissing: true })).toBeUndefined();

    const file = await salvagedFile(salvage, user.node);
    const copy = new User(await restoreCluster(file, { nodes: 1, startMs: cluster.nowMs() }));
    expect(await copy.send("jobs", "new")).not.toBe(id);
    expect(await copy.texts("jobs")).toEqual(["new"]);
    const restored = new TopicBench(copy.cluster);
    await restored.publishEach("events", ["copy"]);
    expect((await restored.describeTopic("events")).stats).toMatchObject({ delivered: 1 });
  });
});
