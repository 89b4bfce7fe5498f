/** Tests that a command which changed nothing says so, and keeps its exit code and its JSON fields. */
import { expect, onTestFinished, test } from "vitest";
import { runCommand, setUp } from "../testing/command-line.ts";
import { startAdminNode } from "../testing/http-node.ts";

const UNCHANGED = { code: 0, out: expect.stringMatching(/^nothing changed: /) };
const CHANGED = { code: 0, out: expect.not.stringContaining("nothing changed") };

test.each([
  "queue set q --delay 5s",
  "queue set q --partitions 2",
  "queue set q --attempts 3",
  "queue set q --for-group a --group-rate 5/s",
  "topic set t --partitions 2",
  "topic set t --tag a=b",
])("%s reports a change only the first time", async (line) => {
  const t = setUp();
  await (await t.client("q")).createTopic("t");
  expect(await t.run(...line.split(" "))).toMatchObject(CHANGED);
  expect(await t.run(...line.split(" "))).toMatchObject(UNCHANGED);
});

test("one partition is no change for a plain queue, and a purge says that it found no message", async () => {
  const t = setUp();
  await t.client("q");
  const { out } = await t.run("queue", "set", "q", "--partitions", "1", "--json");
  expect(JSON.parse(out)).toEqual({ queue: "q", changed: ["partitions"], unchanged: true });
  expect((await t.run("queue", "purge", "q")).out).toBe("purged queue q, which had no messages\n");
});

const STATE = {
  nodes: [
    { id: 1, role: "leader" },
    { id: 2, role: "voter", drained: true },
    { id: 3, role: "voter" },
    { id: 4, role: "leaving" },
  ],
  invitations: [{ node: 5, endsMs: 1 }],
  level: 9,
  hasGroups: true,
  replicas: 3,
  key: { id: "shop", allow: ["watch"] },
};

/** Runs a command against a stub whose reads return `STATE`, and whose other responses also have `changes`. */
async function runOnStub(line: string, changes: object = {}, readStatus = 200) {
  const node = await startAdminNode(({ url = "" }, response) => {
    if (/\/(List|Get)\w+$/.test(url)) response.writeHead(readStatus).end(JSON.stringify(STATE));
    else response.end(JSON.stringify({ ...STATE, ...changes }));
  });
  onTestFinished(node.close);
  return await runCommand([...line.split(" "), "--endpoint", node.url]);
}

test.each([
  ["cluster drain 2", "cluster drain 3", {}],
  ["cluster drain 3 --undo", "cluster drain 2 --undo", {}],
  ["cluster drain 3 --undo", "cluster drain 4 --undo", {}],
  ["cluster transfer 1", "cluster transfer 3", {}],
  ["cluster remove 6", "cluster remove 3", {}],
  ["cluster invite --revoke 6", "cluster invite --revoke 5", {}],
  ["cluster upgrade", "cluster upgrade", { level: 10 }],
  ["cluster plan --resume", "cluster plan --stop", { stopped: true }],
  ["cluster plan --replicas 3", "cluster plan", {}],
  ["key set shop --allow watch", "key set shop --allow send", { key: { allow: ["send"] } }],
])("%s says that nothing changed, unlike %s", async (repeated, other, changes) => {
  expect(await runOnStub(repeated)).toMatchObject(UNCHANGED);
  expect(await runOnStub(other, changes)).toMatchObject(CHANGED);
});

test("a command succeeds even if it may not read the earlier state", async () => {
  expect(await runOnStub("cluster drain 2", {}, 403)).toMatchObject(CHANGED);
});
