/** Tests that concurrent large messages through a follower use bounded memory and do not starve small ones. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { STABLE_LEADERS } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { callSqs, type RawResponse } from "../sqs/raw-request.ts";

const COUNT = 60;
const LARGE_BODY = "x".repeat(1_000_000);

/** Returns the peak resident memory of a process, in MiB. */
function peakMemory(pid: number): number {
  const [, kib] = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8")) ?? [];
  return Number(kib) / 1_024;
}

/** Returns the distinct errors among the responses. */
function errorsOf(responses: readonly RawResponse[]): string[] {
  const failed = responses.filter(({ status }) => status !== 200);
  return [...new Set(failed.map(({ status, output }) => `${status} ${JSON.stringify(output)}`))];
}

test("many concurrent 1 MB messages through a follower all succeed, with bounded memory, and small ones still succeed", async () => {
  const cluster = await startCluster({ flags: ["--request-timeout-ms", "30s", ...STABLE_LEADERS] });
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
  ): Promise<{
    readonly large: readonly RawResponse[];
    readonly small: readonly RawResponse[];
  }> => {
    const large = Promise.all(Array.from({ length: COUNT }, call));
    const small: RawResponse[] = [];
    for (let i = 0; i < 10; i++)
      small.push(await callFollower("SendMessage", { QueueUrl: "small", MessageBody: `${i}` }));
    return { large: await large, small };
  };

  const sent = await runConcurrently(() =>
    callFollower("SendMessage", { QueueUrl: "large", MessageBody: LARGE_BODY }),
  );
  expect(errorsOf(sent.large)).toEqual([]);
  const received = await runConcurrently(() =>
    callFollower("ReceiveMessage", { QueueUrl: "large", VisibilityTimeout: 600 }),
  );
  expect(errorsOf(received.large)).toEqual([]);
  expect(errorsOf([...sent.small, ...received.small])).toEqual([]);
  const ids = received.large.flatMap(({ output }) =>
    JSON.stringify(output).match(/"MessageId":"[^"]+"/g),
  );
  expect(new Set(ids).size).toBe(COUNT);
  for (const id of cluster.running) {
    expect(peakMemory(cluster.program(id).pid)).toBeLessThan(768);
  }
});
