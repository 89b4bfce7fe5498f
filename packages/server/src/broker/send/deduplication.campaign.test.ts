/** Tests deduplication keys on standard queues. */
import { decodeUtf8, encodeUtf8, must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { NewMessage } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";

const call = { principal: "tester", signal: new CallAborter() };

function message(text: string, key?: string): NewMessage {
  const body = encodeUtf8(text);
  return { body, attributes: [], ...(key === undefined ? {} : { deduplicationId: key }) };
}

test("messages with the same deduplication key are stored once, across senders and within a batch", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { leader, follower } = cluster;
  await leader.broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
  cluster.advance(1_000);
  const [first] = await leader.broker.send(call, "q", [message("a", "7")]);
  const some = [
    message("b"),
    message("c", "7"),
    message("d", "8"),
    message("e", "8"),
    message("f"),
  ];
  const results = await follower.broker.send({ ...call, principal: "other" }, "q", some);
  const ids = results.map((result) => (result.ok ? result.messageId : result.error.message));
  expect(ids[1]).toBe(first?.ok === true && first.messageId);
  expect(ids[3]).toBe(ids[2]);
  const delivery = await leader.broker.receive(call, "q", { maxMessages: 10 });
  const texts = delivery.messages.map(({ body }) => decodeUtf8(body));
  expect(texts.sort()).toEqual(["a", "b", expect.stringMatching(/^[de]$/), "f"]);
  expect(new Set(ids).size).toBe(4);
});

test("deduplication keys do not carry over to a recreated queue", async () => {
  const { broker } = new MemoryCluster();
  for (let times = 0; times < 2; times++) {
    await broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
    await broker.send(call, "q", [message("a", "7")]);
    const { messages } = await broker.receive(call, "q", { maxMessages: 10 });
    expect(must(messages[0], "a message").body).toEqual(encodeUtf8("a"));
    await broker.deleteQueue(call, "q");
  }
});
