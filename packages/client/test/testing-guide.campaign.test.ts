/** Runs the tests in docs/guides/testing.md exactly as they are printed, and tests what its prose describes. */
import assert from "node:assert/strict";
import { test } from "vitest";
import * as library from "../src/index.ts";
import * as testing from "../src/testing/index.ts";
import { runSnippet, snippetsOf } from "./run-snippet.ts";

const snippets = snippetsOf(new URL("../../../docs/guides/testing.md", import.meta.url));

for (const snippet of snippets) {
  // Each snippet registers its own tests.
  await runSnippet(snippet, {
    "node:assert/strict": assert,
    "node:test": { test },
    "@kqueuey/client": library,
    "@kqueuey/client/testing": testing,
  });
}

test("a reminder arrives after ten minutes and is redelivered if it is not acknowledged", async () => {
  const kq = await testing.startTestCluster();
  const client = kq.client();
  await client.createQueue("reminders", { attributes: { visibilityTimeoutMs: 30_000 } });
  const reminders = client.queue("reminders");
  await reminders.send({ body: "call back", delayMs: 600_000 });

  assert.equal((await reminders.receive()).length, 0);
  await kq.advance("10m");
  const [first] = await reminders.receive();
  assert.equal(first?.text, "call back");

  await kq.advance("31s"); // The lease expires.
  const [second] = await reminders.receive();
  assert.equal(second?.attempt, 2);
  assert.equal(await first?.ack(), false); // The first lease is no longer valid.
  await kq.stop();
});

test("a send that is denied rejects with ACCESS_DENIED", async () => {
  const { endpoints, transport } = testing.createTestCluster({
    intercept: ({ method }) =>
      method === "send" ? new library.KQueueyError("ACCESS_DENIED", "denied") : "answer",
  });
  const client = library.createClient({ endpoints, transport });
  await client.createQueue("orders");
  await assert.rejects(client.queue("orders").send("order 1"), { code: "ACCESS_DENIED" });
  await client.close();
});
