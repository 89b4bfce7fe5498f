/** Runs a cluster in which every node has a problem in its host environment that must not stop it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { prepareCluster } from "../harness/fixture.ts";
import { readinessOf } from "../harness/readiness.ts";
import { call, listAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { callSqs } from "../sqs/raw-request.ts";

const lab = (name: string): string => fileURLToPath(new URL(`../lab/${name}`, import.meta.url));
const THIRTY_YEARS_MS = 30 * 365 * 86_400_000;

/** Command prefixes that give a program a broken standard output. */
const OUTPUT = {
  /** A pipe that is open, full, and never read. */
  unread: [
    ...[
      "bash",
      "-c",
      'mkfifo "$0" && exec 3<>"$0" && head -c 65536 /dev/zero >&3 && exec "$@" >"$0"',
    ],
  ],
  /** A file on a full disk. */
  full: ["bash", "-c", 'exec "$@" >/dev/full', "bash"],
} as const;

test("nodes keep serving with blocked log output, a wrong clock, no MD5 or foreign variables, and report their conditions", async () => {
  const cluster = await prepareCluster();
  const clock = join(cluster.folder, "clock");
  writeFileSync(clock, String(-THIRTY_YEARS_MS));
  cluster.start(1, {}, [...OUTPUT.unread, join(cluster.folder, "pipe")]);
  cluster.start(2, {}, OUTPUT.full);
  cluster.start(3, {
    NODE_OPTIONS: `--import ${lab("fips.mjs")} --import ${lab("wall-clock.mjs")}`,
    SYSTEM_TEST_CLOCK_FILE: clock,
    KQUEUEY_CLIENT_SERVICE_HOST: "10.96.0.12",
    KQUEUEY_CLIENT_PORT: "tcp://10.96.0.12:9324",
  });
  await cluster.leader();

  const expected = { 1: ["log.blocked"], 2: ["log.blocked"], 3: ["clock.wrong"] };
  for (const [id, conditions] of Object.entries(expected)) {
    await expect
      .poll(() => readinessOf(cluster.url(Number(id))))
      .toEqual({ status: 200, reason: "", conditions });
  }
  // Each node also knows the conditions of the others.
  const reportedConditions = async (): Promise<unknown> => {
    const status = await call(cluster.url(2), "ClusterService/Status", {});
    return listAt(status, "nodes").map((node) => listAt(node, "conditions"));
  };
  await expect.poll(reportedConditions).toEqual(Object.values(expected));

  // Use the SQS API, because its responses need an MD5 digest.
  const queue = { QueueUrl: "orders" };
  expect((await callSqs(cluster.url(3), "CreateQueue", { QueueName: "orders" })).status).toBe(200);
  const sent = await callSqs(cluster.url(3), "SendMessage", { ...queue, MessageBody: "a" });
  expect(sent.output["MD5OfMessageBody"]).toBe("0cc175b9c0f1b6a831c399e269772661");

  // Log rotation tools send these signals to make a service reopen its log file.
  for (const id of cluster.running) {
    for (const signal of ["SIGUSR1", "SIGHUP"] as const) cluster.program(id).signal(signal);
  }
  const third = cluster.program(3);
  await until(() => third.output.match(/node\.reload/g)?.length === 2, { what: "two reloads" });
  expect(third.output).not.toContain("Debugger listening");
  for (const id of cluster.running) {
    const received = await callSqs(cluster.url(id), "ReceiveMessage", {
      ...queue,
      VisibilityTimeout: 0,
    });
    expect(received.output["Messages"]).toHaveLength(1);
  }

  for (const id of [1, 2, 3]) cluster.program(id).signal("SIGTERM");
  for (const id of [1, 2, 3]) {
    expect(await cluster.program(id).ended()).toEqual({ code: 0, signal: null });
  }
});
