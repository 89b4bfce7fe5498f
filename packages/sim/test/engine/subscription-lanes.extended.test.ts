/** Tests the delivery of a topic's copies, and the replies that wait for it, on a cluster of engines. */
import { freezeCommand, LEVEL_MAX, LEVEL_MIN } from "@kqueuey/queue";
import { STALLED_AFTER_MS } from "@kqueuey/replica/testing";
import { describe, expect, test } from "vitest";
import { putSubscription } from "../../../queue/test/subscriptions.ts";
import { GROUP, receiveOf } from "../../../replica/test/engine-inputs.ts";
import { grantOf } from "../../../replica/test/job-commands.ts";
import { FIFO, numbered, TopicCluster } from "../harness/topic-cluster.ts";

describe("a publish", () => {
  test("is confirmed once its copies are in local, remote and dead-letter queues", () => {
    const cluster = new TopicCluster();
    const queues = [
      cluster.subscriber("local", { group: cluster.home }),
      cluster.subscriber("remote"),
      cluster.create("dead"),
    ];
    cluster.subscribe("missing", { deadLetterQueue: "dead" });
    const depths: number[] = [];
    const onReply = (): number => depths.push(...queues.flatMap((id) => cluster.depths(id)));
    expect(cluster.durationOf(() => cluster.publish(numbered(3), {}, onReply))).toBeLessThan(50);
    expect(depths).toEqual([3, 3, 3]);
    for (const queue of queues) expect(cluster.drain(queue)).toEqual(numbered(3));
    expect(cluster.counts).toMatchObject({ delivered: 6, deadLettered: 3, dropped: 0 });
  });

  test("reaches a long poll after one log entry in each of the two groups", () => {
    const cluster = new TopicCluster();
    const queue = cluster.subscriber("remote");
    const [group] = cluster.others;
    const indexes = (): number[] =>
      [cluster.home, group].map((id) => cluster.machine(id).appliedIndex);
    let granted: number[] = [];
    cluster.leaderOf(group).engine.call(group, receiveOf(queue, 5_000), () => {
      granted = indexes();
    });
    cluster.pass(10, () => true);
    const before = indexes();
    cluster.publish(["a"]);
    expect(granted).toEqual(before.map((index) => index + 1));
  });

  test("is delivered even if waiting publishes use all the calls of the leader's node", () => {
    const cluster = new TopicCluster({}, { callsMax: 10 });
    const queue = cluster.subscriber("remote");
    const { engine } = cluster.leaderOf(cluster.home);
    for (const text of numbered(10))
      engine.call(cluster.home, cluster.publishOf([text]), () => undefined);
    cluster.pass(10);
    expect(cluster.depths(queue)).toEqual([10]);
  });

  test("waits for the end of a backup's hold", () => {
    const cluster = new TopicCluster();
    const queue = cluster.subscriber("remote");
    cluster.execute(freezeCommand(1, 250), cluster.home);
    expect(cluster.durationOf(() => cluster.publish(["a"]))).toBeGreaterThanOrEqual(250);
    expect(cluster.drain(queue)).toEqual(["a"]);
  });

  test("with more copies than a shipment holds sends each body about once per group", () => {
    const cluster = new TopicCluster({}, { walSegmentBytes: 4 * 1_048_576 });
    const queues = numbered(50).map((name) => cluster.subscriber(name));
    let sent = 0;
    cluster.delivers = ({ bytes }) => {
      sent += bytes.length;
      return true;
    };
    cluster.publish(numbered(100).map((text) => text.padEnd(16_384)));
    expect(new Set(queues.flatMap((queue) => cluster.depths(queue)))).toEqual(new Set([100]));
    // Both commands go to a leader, and from there to two followers.
    expect(sent / (100 * 16_384)).toBeLessThan(7);
  });

  test.each([1, 2, 3, 5])("arrives once if a leader fails after %i frames", (frames) => {
    for (const failsAtTarget of [false, true]) {
      const cluster = new TopicCluster(FIFO);
      const group =
        cluster.others.find((id) => cluster.leaderOf(id) !== cluster.node) ?? cluster.home;
      const queue = cluster.subscriber("remote", { group, ...FIFO });
      const victim = cluster.leaderOf(failsAtTarget ? group : cluster.home);
      let left = frames;
      cluster.delivers = ({ from }) => {
        if (from === victim && left-- === 0) victim.kill();
        return from.isUp;
      };
      cluster.publish(numbered(3));
      expect(cluster.drain(queue)).toEqual(numbered(3));
    }
  });
});

describe("an undeliverable copy", () => {
  test("is dead-lettered if its queue forbids it or has a lower size limit, and otherwise dropped", () => {
    const cluster = new TopicCluster();
    cluster.acceptsCopies = ({ queue }) => queue !== "closed";
    const dead = cluster.create("dead");
    const refusing = [
      cluster.create("closed"),
      cluster.create("small", { maximumMessageBytes: 1_024 }),
    ];
    for (const queue of ["closed", "small"]) cluster.subscribe(queue, { deadLetterQueue: "dead" });
    for (const queue of ["", "gone", "closed", "small"])
      cluster.subscribe(`missing-${queue}`, { deadLetterQueue: queue });
    const text = "a".repeat(2_000);
    expect(cluster.durationOf(() => cluster.publish([text]))).toBeLessThan(50);
    expect(cluster.counts).toMatchObject({ delivered: 0, deadLettered: 3, dropped: 3 });
    expect([dead, ...refusing].map((queue) => cluster.drain(queue))).toEqual([
      [text, text],
      [],
      // A dead letter may exceed the size limit of its queue.
      [text],
    ]);
  });

  test.each([
    [undefined, ["a"]],
    ["drop", []],
  ] as const)(
    "that its queue forbids under the policy %s leaves %j in the managed queue",
    (copyPolicy, expected) => {
      const cluster = new TopicCluster();
      cluster.acceptsCopies = ({ queue }) => queue !== "closed";
      cluster.create("closed");
      const managed = cluster.create("closed.dead");
      cluster.subscribe("closed", { copyPolicy });
      cluster.publish(["a"]);
      expect(cluster.drain(managed)).toEqual(expected);
    },
  );

  test.each([LEVEL_MIN, LEVEL_MAX])(
    "gets no source if its subscription stops naming the dead-letter queue to which it is in transit (level %i)",
    (pinnedLevel) => {
      const cluster = new TopicCluster({}, { pinnedLevel });
      const [group] = cluster.others;
      cluster.create("small", { group: cluster.home, maximumMessageBytes: 1_024 });
      const dead = cluster.create("dead", { group });
      cluster.subscribe("small", { deadLetterQueue: "dead" });
      cluster.blockDeliveries(cluster.leaderOf(group));
      cluster.publish(["a".repeat(2_000)]);
      expect(cluster.counts.backlog.count).toBe(1);
      const expectedVersion = cluster.topic.subscriptions[0]?.version ?? 0;
      cluster.execute(putSubscription(cluster.topicId, { queue: "small" }, expectedVersion));
      cluster.pass(15_000);
      cluster.heal();
      cluster.until(() => cluster.counts.backlog.count === 0);
      const { count, sourceQueues } = grantOf(cluster.call(cluster.node, receiveOf(dead), group));
      expect([count, sourceQueues?.[0]]).toEqual([1, 0]);
    },
  );

  test.each(["created", "recreated", "subscribed"])(
    "does not arise if a stale leader misses that its queue was %s",
    (change) => {
      const cluster = new TopicCluster();
      const former = change === "recreated" ? cluster.create("late") : undefined;
      // This copy is dropped after a read of group 0, which must not cover the next one.
      cluster.subscribe(change === "subscribed" ? "missing" : "late");
      cluster.publish(["first"]);
      cluster.cut(GROUP, cluster.leaderOf(cluster.home));
      if (former !== undefined) cluster.delete(former);
      const queue = cluster.create("late", { group: cluster.others[1] });
      if (change === "subscribed") cluster.subscribe("late");
      cluster.node.engine.call(
        cluster.home,
        cluster.publishOf(["second"], { to: ["late"] }),
        () => undefined,
      );
      cluster.pass(300);
      expect(cluster.counts.backlog.count).toBe(1);
      cluster.heal();
      cluster.until(() => cluster.counts.backlog.count === 0);
      expect(cluster.drain(queue)).toEqual(["second"]);
    },
  );
});

describe("a full subscriber", () => {
  test("delays neither replies nor a queue in its group, and gets its copies in order", () => {
    const cluster = new TopicCluster(FIFO);
    const full = cluster.subscriber("full", { jobs: { maxMessages: 4 }, ...FIFO });
    const healthy = cluster.subscriber("healthy", FIFO);
    const texts = numbered(30);
    expect(cluster.durationOf(() => texts.map((text) => cluster.publish([text])))).toBeLessThan(50);
    expect(cluster.drain(healthy)).toEqual(texts);
    const received: string[] = [];
    while (received.push(...cluster.drain(full)) < texts.length)
      cluster.until(() => cluster.depths(full)[0] !== 0);
    expect(received).toEqual(texts);
  });

  test("that unsubscribes still gets all its waiting copies", () => {
    const cluster = new TopicCluster();
    const full = cluster.create("full", { jobs: { maxMessages: 2 } });
    const dead = cluster.create("dead");
    cluster.subscribe("full", { deadLetterQueue: "dead" });
    cluster.publish(numbered(6));
    cluster.drain(full);
    cluster.unsubscribe("full");
    const received: string[] = [];
    while (cluster.topic.draining.length > 0 && received.length < 4) {
      cluster.pass(4_000);
      received.push(...cluster.drain(full));
    }
    expect([received.concat(cluster.drain(full)), cluster.drain(dead)]).toEqual([
      numbered(4, 2),
      [],
    ]);
  });
});

describe("an unavailable subscriber", () => {
  test("delays no copy of another, and only the first reply that needs its group", () => {
    const cluster = new TopicCluster();
    const queues = [cluster.subscriber("one"), cluster.subscriber("two")];
    const healthy = cluster.subscriber("healthy", { group: cluster.others[1] });
    const durationTo = (queue: string): number =>
      cluster.durationOf(() => cluster.publish([queue], { to: [queue] }));
    cluster.cut(cluster.others[0]);
    cluster.node.engine.call(
      cluster.home,
      cluster.publishOf(["first"], { to: ["one", "healthy"] }),
      () => undefined,
    );
    expect(durationTo("healthy")).toBeLessThan(50);
    expect(cluster.drain(healthy)).toEqual(["first", "healthy"]);
    expect(Math.abs(durationTo("one") - STALLED_AFTER_MS)).toBeLessThan(100);
    expect(durationTo("one") + durationTo("two")).toBeLessThan(50);
    cluster.heal();
    cluster.until(() => cluster.counts.backlog.count === 0);
    expect(queues.map((queue) => cluster.drain(queue))).toEqual([["first", "one", "one"], ["two"]]);
  });

  test("that subscribes again gets the copies of its former subscription first", () => {
    const cluster = new TopicCluster(FIFO);
    const queue = cluster.subscriber("billing", FIFO);
    cluster.cut(cluster.others[0]);
    for (const text of numbered(5)) {
      cluster.publish([text]);
      cluster.unsubscribe("billing");
      cluster.subscribe("billing");
    }
    cluster.heal();
    cluster.until(() => cluster.counts.backlog.count === 0);
    expect(cluster.drain(queue)).toEqual(numbered(5));
  });
});
