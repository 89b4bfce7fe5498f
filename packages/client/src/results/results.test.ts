/** Tests the error of a call whose result is no longer kept. */
import { expect, onTestFinished, test } from "vitest";
import { startTestCluster } from "../testing/start-test-cluster.ts";

test("a call that repeats a key after its result has lapsed rejects with RESULT_EXPIRED", async () => {
  const kq = await startTestCluster();
  onTestFinished(() => kq.stop());
  const client = kq.client();
  await client.ensureQueue("q");
  const queue = client.queue("q");
  const message = { body: "a", key: "order-7", keepResultMs: 2_000 };
  const { messageId } = await queue.send(message);
  for (const each of await queue.receive()) await queue.complete(each, { result: "charged" });
  expect(await queue.call(message)).toMatchObject({ data: "charged" });
  await kq.advance("3s");
  await expect(queue.call(message)).rejects.toMatchObject({
    code: "RESULT_EXPIRED",
    details: { messageId },
  });
});
