// The test file of a web project that runs all its tests in jsdom, with either Jest or Vitest.
const { createClient } = require("@kqueuey/client");
const { startTestCluster } = require("@kqueuey/client/testing");

const client = createClient({ endpoints: [process.env.KQUEUEY_TEST_ENDPOINT] });

async function echo(caller) {
  await caller.createQueue("jsdom");
  const queue = caller.queue("jsdom");
  queue.work(({ body }) => body);
  const results = await Promise.all([queue.call(Buffer.from("a")), queue.call(Uint8Array.of(98))]);
  await caller.close();
  return results.map(({ text }) => text).join("");
}

async function echoInProcess() {
  const cluster = await startTestCluster();
  return echo(cluster.client()).finally(() => cluster.stop());
}

test("jobs run, or the error names the setting", async () => {
  const expected = process.env.JEST_WORKER_ID ? /@jest-environment node/ : /^ab$/;
  expect(await echo(client).catch(String)).toMatch(expected);
  expect(await echoInProcess().catch(String)).toMatch(expected);
}, 60_000);
