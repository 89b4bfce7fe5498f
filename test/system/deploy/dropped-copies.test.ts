/** Checks that a real node reports every dropped copy in its metrics and its log output. */
import { createClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";

test("a node logs the first dropped copy at once, and the later ones before it stops", async () => {
  const cluster = await startCluster({ nodes: 1 });
  const client = createClient({ endpoints: cluster.endpoints });
  const topic = client.topic<number>("orders");
  const lines = () => cluster.logs().match(/copies\.dropped.*/g) ?? [];
  try {
    await client.createTopic("orders");
    // Only a subscription from the SNS API drops the copies for a queue that does not exist.
    const body = new URLSearchParams({
      Action: "Subscribe",
      Version: "2010-03-31",
      TopicArn: "arn:aws:sns:us-east-1:000000000000:orders",
      Protocol: "sqs",
      Endpoint: "arn:aws:sqs:us-east-1:000000000000:billing",
    });
    expect((await fetch(cluster.url(1), { method: "POST", body })).status).toBe(200);
    await topic.publish({ data: 1 });
    await until(async () => lines().length === 1, { what: "the first log line" });
    for (const data of [2, 3]) await topic.publish({ data });
  } finally {
    await client.close();
  }
  const scrape = async () => (await fetch(`${cluster.url(1)}/metrics`)).text();
  await until(async () => (await scrape()).includes('reason="missing"} 3'), {
    what: "the counter",
  });
  cluster.program(1).signal("SIGTERM");
  await until(async () => lines().length === 2, { what: "the last log line" });
  expect(lines()[1]).toMatch(/orders.*billing.*count\W+2\W.*missing/);
});
