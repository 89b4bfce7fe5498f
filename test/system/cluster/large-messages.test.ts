/** Tests that concurrent large messages through a follower use bounded memory and do not starve small ones. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { ask, type RawReply } from "../sqs/raw-request.ts";

const COUNT = 60;
const FAT = "x".repeat(1_000_000);

/** Returns the peak resident memory of a process, in MiB. */
function peakMemory(pid: number): number {
  const [, kib] = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8")) ?? [];
  return Number(kib) / 1_024;
}

test("large messages of many callers at a follower are all answered, and hold up no small ones", async () => {
  const cluster = await startCluster({ flags: ["--request-timeout-ms", "30s"] });
  const leader = await cluster.leader();
  const follower = cluster.running.find((id) => id !== leader) ?? leader;
  const at = (action: string, input: Readonly<Record<string, unknown>>): Promise<RawReply> =>
    ask(cluster.url(follower), action, input);
  for (const QueueName of ["fat", "thin"]) await at("CreateQueue", { QueueName });
  const together = async (
    call: () => Promise<RawReply>,
  ): Promise<{ readonly large: readonly RawReply[]; readonly small: readonly number[] }> => {
    const large = Promise.all(Array.from({ length: COUNT }, call));
    const small: number[] = [];
    for (let i = 0; i < 10; i++) {
      const { status } = await at("SendMessage", { QueueUrl: "thin", MessageBody: `${i}` });
      small.push(status);
    }
    return { large: await large, small };
  };
  const allWell = Array.from({ length: COUNT }, () => 200);

  const sent = await together(() => at("SendMessage", { QueueUrl: "fat", MessageBody: FAT }));
  expect(sent.large.map(({ status }) => status)).toEqual(allWell);
  const received = await together(() => at("ReceiveMessage", { QueueUrl: "fat" }));
  expect(received.large.map(({ status }) => status)).toEqual(allWell);
  expect([...sent.small, ...received.small]).toEqual(allWell.slice(0, 20));
  const ids = received.large.flatMap(({ output }) =>
    JSON.stringify(output).match(/"MessageId":"[^"]+"/g),
  );
  expect(new Set(ids).size).toBe(COUNT);
  for (const id of cluster.running) {
    expect(peakMemory(cluster.program(id).pid)).toBeLessThan(768);
  }
});
