/** Runs an unmodified Lambda handler against a cluster with TLS and access keys, and kills the queue's leader. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { STABLE_LEADERS } from "../../harness/cluster.ts";
import { Program } from "../../harness/node-process.ts";
import { numberAt, textAt } from "../../harness/rpc.ts";
import { CLUSTER_FOLDER, SERVE_COMMAND, SecureSite } from "../../harness/secure-site.ts";
import { until } from "../../harness/until.ts";
import { AWS_ENV, deploy, processedIn } from "./handlers.ts";

const NODE_IDS = [1, 2, 3];
/** From message 4,000 on, the handler waits until the leader is dead, so the kill always interrupts running batches. */
const BODIES = Array.from({ length: 10_000 }, (_, index) => {
  if (index % 1_000 === 17) return `bad ${index}`;
  return `${index >= 4_000 && index % 50 === 0 ? "wait" : "good"} ${index}`;
});
const isBad = (body: string): boolean => body.startsWith("bad");

test("after a failover, exactly the 10 bad messages of 10,000 are dead letters, each with its exception", async ({
  skip,
}) => {
  const site = await SecureSite.create();
  const runtime = deploy("Python", site.folder, skip);
  await site.init();
  for (const id of NODE_IDS) site.start(id, [SERVE_COMMAND, ...STABLE_LEADERS].join(" "));
  await site.waitUntilReady(...NODE_IDS);
  const admin = async (command: string): Promise<unknown> =>
    JSON.parse(await site.shell(`kqueuey ${command} --json`));
  const createKey = async (id: string, rights: string) => ({
    id,
    secret: textAt(await admin(`key create ${id} --allow ${rights}`), "secret"),
  });
  const accessKey = await createKey("shop", "send,receive");
  const { secret } = await createKey("worker", "receive:orders");
  await admin("queue create orders --attempts 3 --retry-initial 10ms");
  const endpoints = NODE_IDS.map((id) => `https://${site.address(id)}`);
  const client = createClient({ endpoints, accessKey, tls: { ca: site.ca } });
  onTestFinished(() => client.close());
  await client.queue("orders").sendBatch(BODIES.map((body) => ({ body })));

  const options = ["--batch", "100", "--concurrency", "2", "--ca-file", `${CLUSTER_FOLDER}/ca.crt`];
  // A lease that expired on a stalled machine would replace the exception as the reason.
  options.push("--visibility-timeout", "30s");
  const worker = new Program(["work", "orders", ...options, ...runtime, "app.standard"], {
    cwd: site.folder,
    env: { KQUEUEY_ENDPOINT: endpoints.join(), KQUEUEY_ACCESS_KEY: `worker:${secret}`, ...AWS_ENV },
  });
  onTestFailed(() => console.log(worker.output));
  onTestFinished(() => worker.kill());
  await worker.waitForOutput(/waiting in process/);
  await site.node(numberAt(await admin("queue show orders"), "leader")).kill();
  writeFileSync(join(site.folder, "continue"), "");

  const depthOf = async (queue: string): Promise<number> => {
    const { available, inFlight, delayed } = await client.describeQueue(queue);
    return available + inFlight + delayed;
  };
  await until(async () => (await depthOf("orders")) === 0 && (await depthOf("orders.dead")) >= 10, {
    what: "every message to be acknowledged or dead-lettered",
  });
  const letters = await client.queue("orders.dead").receive({ maxMessages: 100, waitMs: 20_000 });
  expect(letters.map(({ text, lastError }) => `${text}: ${lastError}`).sort()).toEqual(
    BODIES.filter(isBad)
      .map((body) => `${body}: ValueError: cannot process ${body}`)
      .sort(),
  );
  const processed = new Set(processedIn(site.folder));
  expect(BODIES.filter((body) => !processed.has(body))).toEqual(BODIES.filter(isBad));
});
