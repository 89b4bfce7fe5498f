// A user's test file. Both Jest and Vitest run it with their global test functions.
const { startTestCluster } = require("@kqueuey/client/testing");

test("a message is redelivered when its handler throws", async () => {
  const cluster = await startTestCluster({ declare: "queues.yaml" });
  const client = cluster.client();
  await client.queue("orders").send("order 1");
  const attempts = [];
  const worker = client.queue("orders").work(
    (message) => {
      attempts.push(message.attempt);
      if (attempts.length === 1) throw new Error("the payment service is unavailable");
    },
    { onError: () => undefined },
  );
  await cluster.until(() => attempts.length === 2);
  expect(attempts).toEqual([1, 2]);
  await worker.stop();
  await cluster.stop();
});
