/** Tests the calls to a partitioned queue of which only some partitions fail. */
import { must } from "@kqueuey/base";
import { PARTITIONED, queueIdOf } from "@kqueuey/queue";
import type { EngineReply } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import { describe, expect, test, vi } from "vitest";
import {
  context,
  FIFO,
  intercept,
  message,
  numbered,
  PartitionBench,
} from "../../../test/partition-bench.ts";
import { QUEUES_URL, SqsCaller } from "../../../test/sqs/sqs-caller.ts";
import type { NewMessage } from "../broker.ts";

const THROTTLED = { kind: "failed", code: "THROTTLED", message: "too many commands" } as const;
const UNAVAILABLE = { kind: "failed", code: "UNAVAILABLE", message: "no leader" } as const;
const GROUPED = numbered("g", 12).map((groupId) => message("body", { groupId }));
const KEYED = numbered("k", 12).map((deduplicationId) => message("body", { deduplicationId }));

/** Makes the partitions of a queue reply to commands as given, in order. Undefined leaves one working. */
function failPartitions(
  bench: PartitionBench,
  queue: string,
  replies: readonly (EngineReply | undefined)[],
): { readonly end: () => void } {
  const ids = bench.partitionsOf(queue).map(({ queueId }) => queueId);
  return intercept(bench.cluster.node, (_, request) =>
    request.kind === "command" ? replies[ids.indexOf(queueIdOf(request.command))] : undefined,
  );
}

describe("a send that some partitions reject", () => {
  test.each([
    ["q.fifo", "is throttled and stored", [THROTTLED, undefined], "UNAVAILABLE"],
    ["q.fifo", "is throttled and unanswered", [THROTTLED, UNAVAILABLE], "UNAVAILABLE"],
    ["q.fifo", "is throttled everywhere", [THROTTLED, THROTTLED], "THROTTLED"],
    ["q", "is throttled and stored", [THROTTLED, undefined], "UNAVAILABLE"],
    ["q", "is throttled and unanswered", [THROTTLED, UNAVAILABLE], "UNAVAILABLE"],
    ["q", "is throttled and stored", [undefined, THROTTLED], "UNAVAILABLE"],
    ["q", "is throttled everywhere", [THROTTLED, THROTTLED], "THROTTLED"],
  ])(
    "a batch for %s that %s has the right error, and its retry stores each message once",
    async (queue, _, replies, code) => {
      const bench = new PartitionBench({ nodes: 1 });
      const batch = queue === "q" ? KEYED : GROUPED;
      await bench.create(queue, { partitions: 2, ...(queue !== "q" && FIFO) });
      const fault = failPartitions(bench, queue, replies);
      await expect(bench.send(queue, batch, "id")).rejects.toMatchObject({ code });
      fault.end();
      await bench.send(queue, batch, "id");
      expect((await bench.describe(queue)).available).toBe(batch.length);
    },
  );

  test("a FIFO batch is not rejected as invalid after a partition with older attributes has stored its part", async () => {
    const bench = new PartitionBench({ nodes: 1 });
    await bench.create("q.fifo", { partitions: 2, ...FIFO });
    const { machine } = must(bench.cluster.node.engine.replica(METADATA_GROUP), "group 0");
    const view = must(machine.describe(must(machine.findQueue("q.fifo"), "it").queueId), "a view");
    const fifo = { ...FIFO.fifo, contentBasedDeduplication: false };
    const changed = { ...view, attributes: { ...view.attributes, fifo } };
    failPartitions(bench, "q.fifo", [undefined, { kind: "described", view: changed }]);
    await expect(bench.send("q.fifo", GROUPED)).rejects.toMatchObject({ code: "UNAVAILABLE" });
  });

  test("a node that does not know the partitions yet reports no rejection once the former location has stored a part", async () => {
    const bench = new PartitionBench({ nodes: 1 });
    const { node } = bench.cluster;
    await bench.create("q.fifo", FIFO);
    await bench.send("q.fifo", [message("stays", { groupId: "g0" })]);
    const { machine } = must(node.engine.replica(METADATA_GROUP), "group 0");
    const before = { ...must(machine.findQueue("q.fifo"), "the queue") };
    await bench.set("q.fifo", { partitions: 2 });
    vi.spyOn(machine, "findQueue").mockReturnValue(before);
    intercept(node, (group) => (group === PARTITIONED ? THROTTLED : undefined));
    await expect(bench.send("q.fifo", GROUPED)).rejects.toMatchObject({ code: "UNAVAILABLE" });
    await expect(bench.send("q.fifo", GROUPED.slice(1))).rejects.toMatchObject({
      code: "THROTTLED",
    });
  });
});

describe("while one partition does not respond", () => {
  /** Returns a queue with a partition in each group. `silence` cuts the first node off from the first partition. */
  async function start() {
    const bench = new PartitionBench({ nodes: 2 });
    const { node } = bench.cluster;
    await bench.create("q", { partitions: 2, maximumMessageBytes: 1_024 });
    const silent = must(bench.partitionsOf("q")[0], "a partition").group;
    const silence = () => intercept(node, (group) => (group === silent ? "held" : undefined));
    /** Returns how many of the calls complete. */
    const completed = async (calls: readonly Promise<unknown>[]): Promise<number> => {
      let count = 0;
      for (const call of calls) void call.then(() => count++);
      await bench.finish(new Promise<void>((resolve) => bench.cluster.time.after(200, resolve)));
      return count;
    };
    const sendEach = (batch: readonly NewMessage[]) =>
      batch.map((each, at) => node.broker.send(context(`id ${at}`), "q", [each]));
    const storedInSecond = async () => (await bench.describe("q")).partitions?.[1]?.available;
    return { bench, node, silence, completed, sendEach, storedInSecond };
  }

  test("every send whose deduplication key belongs to the other partition succeeds", async () => {
    const { bench, silence, completed, sendEach, storedInSecond } = await start();
    await bench.send("q", KEYED);
    const expected = await storedInSecond();
    silence();
    expect(await completed(sendEach(KEYED))).toBe(expected);
  });

  test("an invalid message is rejected if its send is routed to the other partition", async () => {
    const { silence, completed, sendEach, storedInSecond } = await start();
    await completed(sendEach(numbered("m", 12).map((body) => message(body))));
    const expected = await storedInSecond();
    silence();
    const large = numbered("m".repeat(2_000), 12).map((body) => message(body));
    expect(await completed(sendEach(large))).toBe(expected);
  });

  test("the dead letters for the other partition arrive, and the rest follow later", async () => {
    const bench = new PartitionBench({ nodes: 2 });
    const { cluster } = bench;
    await bench.create("dead", { partitions: 2 });
    await bench.create("q", { deadLetter: { queue: "dead", maximumReceives: 1 } });
    const { raftGroup } = await bench.describe("q");
    const faults = cluster.nodes.map((node) =>
      intercept(node, (group, { kind }) =>
        kind === "command" && ![0, PARTITIONED, raftGroup].includes(group)
          ? UNAVAILABLE
          : undefined,
      ),
    );
    await bench.sendEach("q", numbered("m", 10));
    await bench.receive("q", { visibilityTimeoutMs: 0 });
    cluster.advance(1_000);
    expect((await bench.describe("dead")).available).toBe(5);
    for (const fault of faults) fault.end();
    bench.awaitTransfers();
    expect((await bench.describe("dead")).available).toBe(10);
  });

  test("the SQS actions that need no message counts succeed", async () => {
    const { bench, node, silence, completed } = await start();
    const sqs = new SqsCaller({ cluster: bench.cluster, through: [node] });
    await bench.create("q.fifo", { partitions: 2, ...FIFO });
    const groups = GROUPED.map(({ groupId }) => groupId);
    await bench.send("q.fifo", GROUPED);
    const inSecond = (await bench.describe("q.fifo")).partitions?.[1]?.available;
    silence();
    const QueueUrl = `${QUEUES_URL}/q`;
    const call = async (action: string, input: object) =>
      expect(await sqs.call(action, input)).toMatchObject({ status: 200 });
    const calls = [
      call("GetQueueUrl", { QueueName: "q" }),
      call("GetQueueAttributes", { QueueUrl, AttributeNames: ["QueueArn", "Partitions"] }),
      call("CreateQueue", { QueueName: "q", Attributes: { Partitions: "2" } }),
      call("ListQueueTags", { QueueUrl }),
      call("ListDeadLetterSourceQueues", { QueueUrl }),
    ];
    expect(await completed(calls)).toBe(calls.length);
    const batches = groups.map((MessageGroupId) => {
      const Entries = [{ Id: "1", MessageBody: "body", MessageGroupId }];
      return call("SendMessageBatch", { QueueUrl: `${QueueUrl}.fifo`, Entries });
    });
    expect(await completed(batches)).toBe(inSecond);
    const counts = [["All"], ["ApproximateNumberOfMessagesDelayed"]].map((AttributeNames) =>
      call("GetQueueAttributes", { QueueUrl, AttributeNames }),
    );
    expect(await completed(counts)).toBe(0);
  });

  test("the messages of the other partition can be explained", async () => {
    const { bench, node, silence, completed, storedInSecond } = await start();
    const ids = await bench.sendEach("q", numbered("m", 12));
    const expected = await storedInSecond();
    silence();
    const calls = ids.map((id) => node.broker.explainMessage(context(), "q", id));
    expect(await completed(calls)).toBe(expected);
  });
});
