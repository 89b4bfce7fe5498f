/** Tests partitioned topics and partitioned subscribers, also while their partitions change. */
import { between, duration, must, Prng } from "@kqueuey/base";
import { Destinations } from "@kqueuey/replica/testing";
import { describe, expect, test, vi } from "vitest";
import { encodeCommand } from "../../../queue/test/commands.ts";
import { GROUP, receiveOf } from "../../../replica/test/engine-inputs.ts";
import { grantOf } from "../../../replica/test/job-commands.ts";
import { FIFO, numbered, TopicCluster } from "../harness/topic-cluster.ts";

const GROUPS = "abcdef";

function byGroup(texts: readonly string[]): string[] {
  return [...texts].sort((one, other) => one.charCodeAt(0) - other.charCodeAt(0));
}

describe("a partitioned subscriber", () => {
  test.each([{}, FIFO])(
    "spreads copies although the fan-out equals its partitions (topic %j)",
    (topic) => {
      const cluster = new TopicCluster(topic);
      const queues = numbered(3).map((name) => cluster.subscriber(name, { partitions: 3 }));
      cluster.publish(numbered(300));
      const depths = queues.flatMap((queue) => cluster.depths(queue));
      expect(depths.reduce((sum, depth) => sum + depth)).toBe(900);
      expect(Math.min(...depths)).toBeGreaterThan(70);
    },
  );

  test("gets a moved copy back in the partition that had it", () => {
    const cluster = new TopicCluster();
    const queue = cluster.subscriber("billing", {
      partitions: 3,
      visibilityTimeoutMs: duration(1_000),
    });
    const parked = cluster.create("parked");
    cluster.publish(numbered(9));
    const partitions = cluster.machine(GROUP).catalogueEntry(queue)?.partitions ?? [];
    const origins = (): number[][] =>
      partitions.map(({ queueId, group }) => [
        ...(grantOf(cluster.call(cluster.node, receiveOf(queueId), group)).originSequences ?? []),
      ]);
    const before = origins();
    cluster.pass(1_100);
    for (const { queueId, group } of partitions)
      cluster.execute(
        encodeCommand({ op: "startMove", queue: queueId, task: 1, destination: parked }),
        group,
      );
    cluster.until(() => cluster.depths(parked)[0] === 9);
    cluster.execute(
      encodeCommand({ op: "startMove", queue: parked, task: 2, destination: queue }),
      cluster.others[0],
    );
    cluster.until(() => cluster.depths(queue).reduce((sum, depth) => sum + depth) === 9);
    expect(origins()).toEqual(before);
  });

  test("is served while one partition is unavailable, whose copies are not routed again", () => {
    const cluster = new TopicCluster();
    const queue = cluster.subscriber("billing", { partitions: 3 });
    cluster.cut(cluster.others[0]);
    cluster.publish(numbered(3));
    cluster.publish(numbered(600, 3));
    cluster.pass(200);
    expect(cluster.counts.delivered).toBeGreaterThan(350);
    const routed = vi.spyOn(Destinations.prototype, "partitionIn");
    cluster.pass(1_000);
    expect(routed).not.toHaveBeenCalled();
    routed.mockRestore();
    cluster.heal();
    cluster.until(() => cluster.counts.backlog.count === 0);
    expect(cluster.drain(queue).sort()).toEqual(numbered(603).sort());
  });
});

describe("a change of a topic's partitions", () => {
  test("keeps the outcomes of retried publishes", () => {
    const cluster = new TopicCluster();
    const queue = cluster.subscriber("billing");
    const ids = new Map<string, string>();
    for (const [round, count] of [3, 2, 1, 1].entries()) {
      for (const id of numbered(4 * (round + 1))) {
        const reply = JSON.stringify(cluster.publish([id], { id }), [
          "outcome",
          "queueId",
          "firstSequence",
        ]);
        expect(reply).toBe(ids.get(id) ?? reply);
        ids.set(id, reply);
      }
      cluster.repartition(cluster.topicId, count);
    }
    expect(cluster.drain(queue)).toEqual(numbered(16));
  });

  test("keeps the deduplication and the order of a FIFO topic whose subscriber is full", () => {
    const cluster = new TopicCluster({ fifo: { ...FIFO.fifo, deduplicationScope: "queue" } });
    const queue = cluster.subscriber("full", { jobs: { maxMessages: 4 }, ...FIFO });
    for (const [round, count] of [3, 2, 2].entries()) {
      cluster.publish(numbered(6 * (round + 1), 0, GROUPS));
      cluster.repartition(cluster.topicId, count);
    }
    const received: string[] = [];
    while (received.push(...cluster.drain(queue)) < 18)
      cluster.until(() => cluster.depths(queue)[0] !== 0);
    cluster.pass(500);
    expect(byGroup([...received, ...cluster.drain(queue)])).toEqual(
      byGroup(numbered(18, 0, GROUPS)),
    );
  });

  test("lets a batch with a stale version store nothing until it is repeated", () => {
    const cluster = new TopicCluster({ partitions: 3, ...FIFO });
    const texts = numbered(12, 0, GROUPS);
    const stale = cluster.publishOf(texts, { id: "batch" });
    const queue = cluster.subscriber("billing", FIFO);
    const reply = cluster.call(cluster.node, stale, cluster.topic.entry.group);
    expect(reply).toMatchObject({ outcome: { reason: "not-as-expected" } });
    expect(cluster.publish(texts, { id: "batch" }).kind).toBe("sentEach");
    expect(byGroup(cluster.drain(queue))).toEqual(byGroup(texts));
  });
});

test.each([1, 2, 3, 4])(
  "FIFO order holds while both sides change their partitions with copies waiting (seed %i)",
  (seed) => {
    const random = new Prng(seed);
    const cluster = new TopicCluster(FIFO);
    const queue = cluster.subscriber("billing", FIFO);
    const published: string[] = [];
    const received: string[] = [];
    const publish = (): void => {
      const texts = numbered(
        between(random, 1, 12),
        published.length,
        GROUPS.slice(between(random, 0, 4)),
      );
      published.push(...texts);
      cluster.publish(texts);
    };
    for (const count of [2, 3, 4]) {
      publish();
      if (between(random, 0, 1) === 0) received.push(...cluster.drain(queue));
      cluster.blockDeliveries(must(cluster.nodes[between(random, 0, 2)], "a node"));
      for (const changed of [queue, cluster.topicId]) {
        publish();
        cluster.repartition(changed, count);
      }
      publish();
      cluster.heal();
    }
    cluster.until(() =>
      [cluster.home, ...cluster.others].every((id) => cluster.machine(id).transfers.isIdle),
    );
    expect(byGroup([...received, ...cluster.drain(queue)])).toEqual(byGroup(published));
  },
);
