/** Tests parents and children with a real node and `kqueuey work`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { shareCluster } from "../harness/fixture.ts";
import { programPath } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { prepareWork } from "./work-fixture.ts";

const cluster = shareCluster({ nodes: 1 });
const COUNTS = { total: 2, done: 1, failed: 1, pending: 0, failedIndexes: [1] };

test("a command passes its place to a follow-up message, and the parent's command gets the counts", async () => {
  const { client, queue, folder, work } = await prepareWork(await cluster());
  const send = [{ queue: queue.name, body: "second", inheritsParent: true }];
  const script = `body=$(cat); echo "$body $KQUEUEY_HAS_PARENT$KQUEUEY_CHILDREN" >>runs
    case $body in first) echo "$DOCUMENT" >"$KQUEUEY_RESULT_FILE";; bad) exit 65;; esac`;
  const { messageId } = await client.fanOut({
    parent: { queue, body: "parent", key: "k", allowFailures: true, keepResultMs: 60_000 },
    children: ["first", "bad"].map((body) => ({ queue, body })),
  });
  await work(["--concurrency", "1", "--", "sh", "-ec", script], {
    DOCUMENT: JSON.stringify({ send }),
  });
  await until(async () => (await queue.result(messageId)).status === "done", {
    what: "the parent to run",
  });
  expect(readFileSync(join(folder, "runs"), "utf8").trimEnd().split("\n")).toEqual([
    "first true",
    "bad true",
    "second true",
    `parent ${JSON.stringify(COUNTS)}`,
  ]);
});

test("a parent that the command of a child sends joins the child's parent, unless it is independent", async () => {
  const { client, queue, work } = await prepareWork(await cluster());
  await client.createQueue("inner");
  const script = `send() { "$NODE" "$PROGRAM" send inner "$@"; }
    send single --key single --children 0
    echo '{"body":"line","key":"line","children":0}' | send --jsonl
    send independent --key independent --children 0 --no-joins
    receipt=$KQUEUEY_JOINS; unset KQUEUEY_JOINS
    send named --key named --children 0 --joins "$receipt"`;
  const { messageId } = await client.fanOut({
    parent: { queue: "inner", body: "outer", key: "outer" },
    children: [{ queue, body: "job" }],
  });
  await work(["--", "sh", "-ec", script], { NODE: process.execPath, PROGRAM: programPath() });
  await expect
    .poll(async () => (await client.queue("inner").result(messageId)).children)
    .toMatchObject({ total: 4, done: 1 });
  const { messages } = await client.peekMessages("inner");
  expect(messages.map(({ text, job }) => [text, job?.hasParent])).toEqual([
    ["single", true],
    ["line", true],
    ["independent", undefined],
    ["named", true],
  ]);
});

test("a job of a batch passes its place to a follow-up message, and the parent gets the counts", async () => {
  const { client, queue, folder, work } = await prepareWork(await cluster());
  const script = `const fs = require("node:fs");
    const jobs = JSON.parse(fs.readFileSync(0, "utf8"));
    for (const { body, hasParent, joins, children } of jobs)
      fs.appendFileSync("runs", JSON.stringify([body, children ?? (hasParent && joins?.length > 0)]) + "\\n");
    const send = [{ queue: process.env.KQUEUEY_QUEUE, body: "second", inheritsParent: true }];
    const outputs = { first: { send }, bad: { deadLetter: "bad" } };
    const outcomes = jobs.map(({ messageId, body }) => ({ messageId, ...outputs[body] }));
    fs.writeFileSync(process.env.KQUEUEY_RESULT_FILE, JSON.stringify({ outcomes }));`;
  const { messageId } = await client.fanOut({
    parent: { queue, body: "parent", key: "k", allowFailures: true, keepResultMs: 60_000 },
    children: ["first", "bad"].map((body) => ({ queue, body })),
  });
  await work(["--batch", "10", "--concurrency", "1", "--", process.execPath, "-e", script]);
  await until(async () => (await queue.result(messageId)).status === "done", {
    what: "the parent to run",
  });
  const runs = readFileSync(join(folder, "runs"), "utf8").trimEnd().split("\n");
  expect(runs.map((line) => JSON.parse(line))).toEqual([
    ["first", true],
    ["bad", true],
    ["second", true],
    ["parent", COUNTS],
  ]);
});
