/** Tests that the cancellation of a flow needs a right on every queue that stores a part of it. */
import { authorizationOf } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { JobBench } from "../job-bench.ts";
import { pathOf } from "./api-calls.ts";
import { startGuardedNode } from "./guarded-node.ts";

test("a key without a right on a descendant's queue closes nothing, and learns only the names that it may see", async () => {
  await using node = await startGuardedNode();
  const bench = new JobBench(node.cluster);
  await bench.create("roots");
  await bench.createWithDeadLetters({ partitions: 2 });
  const id = await bench.sendOne("roots", "root", { job: { children: 2 } });
  const child = (index: number) => ({ job: { parent: { queue: "roots", id, index } } });
  await bench.deadLetter("q", "dead child", child(0));
  await bench.sendOne("q", "child", child(1));
  let keys = 0;
  const cancelWith = async (...rights: string[]): Promise<string> => {
    const key = await node.keys.create(`key${keys++}`, rights, "test");
    const response = await fetch(node.url + pathOf("CancelFlow"), {
      method: "POST",
      headers: { "content-type": "application/json", authorization: authorizationOf(key) },
      body: JSON.stringify({ queue: "roots", messageId: id }),
    });
    return response.text();
  };
  expect(await cancelWith("send:*")).toContain("permission_denied");
  const hidden = await cancelWith("receive:roots", "receive:q");
  expect(hidden).toContain("a queue that stores a part of this flow");
  expect(hidden).not.toContain("dead");
  const visible = await cancelWith("receive:roots", "receive:q", "watch:dead");
  expect(visible).toMatch(/permission_denied.*dead/);
  expect(await cancelWith("receive:roots", "receive:dead")).toContain("permission_denied");
  expect((await bench.explain("roots", id)).text).toMatch(/^waiting for its children/);
  const result: unknown = JSON.parse(
    await cancelWith("receive:roots", "receive:q", "receive:dead"),
  );
  expect(result).toMatchObject({ outcome: "cancelled", descendants: 2 });
  const audited = new RegExp(`"cancelFlow".*"roots".*${id}.*"done"`);
  expect(node.lines.filter((line) => audited.test(line))).toHaveLength(1);
});
