/** Tests that concurrent large messages through a follower use bounded memory and do not starve small ones. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { callSqs, type RawResponse } from "../sqs/raw-request.ts";

const COUNT = 60;
const LARGE_BODY = "x".repeat(1_000_000);

/** Returns the peak resident memory of a process, in MiB. */
function peakMemory(pid: number): number {
  const [, kib] = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8")) ?? [];
  return Number(kib) / 1_024;
}

test("many concurrent 1 MB messages through a follower all succeed, with bounded memory, and small ones still succeed", async () => {
  const cluster = await startCluster({ flags: ["--request-timeout-ms", "30s"] });
  const leaders: number[] = [];
  for (const QueueName of ["large", "small"]) {
    await callSqs(cluster.url(1), "CreateQueue", { QueueName });
    leaders.push(await cluster.leader({ queue: QueueName }));
  }
  const follower = cluster.running.find((id) => !leaders.includes(id)) ?? 0;
  const callFollower = (
    action: string,
    input: Readonly<Record<string, unknown>>,
  ): Promise<RawResponse> => callSqs(cluster.url(follower), action, input);
  const runConcurrently = async (
    call: () => Promise<RawResponse>,
  ): Promise<{ readonly large: readonly RawResponse[]; readonly small: readonly number[] }> => {
    const large = Promise.all(Array.from({ length: COUNT }, call));
    const small: number[] = [];
    for (let i = 0; i < 10; i++) {
      const { status } = await callFollower("SendMessage", {
        QueueUrl: "small",
        MessageBody: `${i}`,
      });
      small.push(status);
    }
    return { large: await large, small };
  };
  const allOk = Array.from({ length: COUNT }, () => 200);

  const sent = await runConcurrently(() =>
    callFollower("SendMessage", { QueueUrl: "large", MessageBody: LARGE_BODY }),
  );
  expect(sent.large.map(({ status }) => status)).toEqual(allOk);
  const received = await runConcurrently(() =>
    callFollower("ReceiveMessage", { QueueUrl: "large" }),
  );
  expect(received.large.map(({ status }) => status)).toEqual(allOk);
  expect([...sent.small, ...received.small]).toEqual(allOk.slice(0, 20));
  const ids = received.large.flatMap(({ output }) =>
    JSON.stringify(output).match(/"MessageId":"[^"]+"/g),
  );
  expect(new Set(ids).size).toBe(COUNT);
  for (const id of cluster.running) {
    expect(peakMemory(cluster.program(id).pid)).toBeLessThan(768);
  }
});
