/** Tests that a send reports its duplicates on every node, and that a retry is not a duplicate of itself. */
import { encodeUtf8 } from "@kqueuey/base";
import type { EngineReply } from "@kqueuey/replica";
import { describe, expect, test } from "vitest";
import { refuseKeyedBatches } from "../../../test/separate-parts.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { Broker } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";

const call = { principal: "tester", signal: new CallAborter() };
const FIFO = { fifo: { deduplicationScope: "queue", contentBasedDeduplication: false } } as const;

async function setUp(queue: string): Promise<MemoryCluster> {
  const cluster = new MemoryCluster({ nodes: 3 });
  const attributes = { retentionMs: 600_000, ...(queue.endsWith(".fifo") ? FIFO : {}) };
  await cluster.leader.broker.createQueue(call, queue, { attributes, extra: {}, tags: {} });
  cluster.advance(1_000);
  return cluster;
}

/** Changes the replies that a node's engine passes to its broker. */
function rewriteReplies(
  { engine }: MemoryCluster["node"],
  rewrite: (reply: EngineReply) => EngineReply,
): void {
  const original = engine.call.bind(engine);
  engine.call = (group, request, done) => original(group, request, (reply) => done(rewrite(reply)));
}

/** Sends one message per letter of `keys`, and returns the letters with the duplicates in upper case. */
async function send(
  broker: Broker,
  queue: string,
  keys: string,
  requestId?: string,
): Promise<string> {
  const messages = [...keys].map((key) => ({
    body: encodeUtf8(key),
    attributes: [],
    groupId: "g",
    deduplicationId: key,
  }));
  const context = requestId === undefined ? call : { requestId, ...call };
  const results = await broker.send(context, queue, messages);
  return results
    .map((result, at) => {
      if (!result.ok) throw result.error;
      return result.duplicate === true ? keys.charAt(at).toUpperCase() : keys.charAt(at);
    })
    .join("");
}

describe.for(["q", "q.fifo"])("a send to %s", (queue) => {
  test("reports the keys that an earlier call or an earlier message of the batch used", async () => {
    const { leader, follower } = await setUp(queue);
    expect(await send(leader.broker, queue, "ab", "1")).toBe("ab");
    expect(await send(follower.broker, queue, "bc", "2")).toBe("Bc");
    expect(await send(follower.broker, queue, "ddae", "3")).toBe("dDAe");
    expect(await send(leader.broker, queue, "e")).toBe("E");
    expect(await send(follower.broker, queue, "ab", "4")).toBe("AB");
  });

  test("is not a duplicate of its own earlier attempt, even on another node after a failover", async () => {
    const cluster = await setUp(queue);
    expect(await send(cluster.follower.broker, queue, "aab", "1")).toBe("aAb");
    expect(await send(cluster.leader.broker, queue, "aab", "1")).toBe("aAb");
    cluster.changeLeader();
    expect(await send(cluster.follower.broker, queue, "aab", "1")).toBe("aAb");
    expect(await send(cluster.follower.broker, queue, "aab", "2")).toBe("AAB");
  });

  test("reports duplicates when the leader runs a version that does not identify them", async () => {
    const { follower } = await setUp(queue);
    rewriteReplies(follower, (reply) =>
      reply.kind === "outcome" && reply.outcome.kind === "sent"
        ? { kind: "outcome", outcome: { ...reply.outcome, newFrom: undefined } }
        : reply,
    );
    expect(await send(follower.broker, queue, "a", "1")).toBe("a");
    expect(await send(follower.broker, queue, "abb", "2")).toBe("AbB");
  });
});

test("a keyed send that the router submitted twice is a duplicate only of an earlier message", async () => {
  const { follower } = await setUp("q");
  refuseKeyedBatches(follower);
  await send(follower.broker, "q", "a", "1");
  rewriteReplies(follower, (reply) =>
    reply.kind === "outcome" && reply.outcome.kind === "sent"
      ? { kind: "outcome", outcome: { ...reply.outcome, replayed: true }, wasResent: true }
      : reply,
  );
  expect(await send(follower.broker, "q", "ab", "2")).toBe("Ab");
});

test("a delay that uses up most of the retention period is accepted with a warning", async () => {
  const { follower } = await setUp("q");
  const messages = [300_000, 590_000, 700_000].map((delayMs) => ({
    body: encodeUtf8("a"),
    attributes: [],
    delayMs,
    retainsFromDue: false,
  }));
  const results = await follower.broker.send(call, "q", messages);
  expect(results.map((result) => result.ok && result.warning)).toEqual([
    undefined,
    expect.stringContaining("delay of 9 min 50 s expires 10 s after it is due"),
    expect.stringContaining("expires before it can be received"),
  ]);
});
