// Of a user's own: Jest and Vitest run it, each with its globals.
const { startTestCluster } = require("@kqueuey/client/testing");

test("an order comes again when its worker fails", async () => {
  const cluster = await startTestCluster();
  const client = cluster.client();
  await client.ensureQueue("orders");
  await client.queue("orders").send("order 1");
  const tries = [];
  const worker = client.queue("orders").work(
    (message) => {
      tries.push(message.receiveCount);
      if (tries.length === 1) throw new Error("the bank does not answer");
    },
    { onError: () => undefined },
  );
  await cluster.until(() => tries.length === 2);
  expect(tries).toEqual([1, 2]);
  await worker.stop();
  await cluster.stop();
});
