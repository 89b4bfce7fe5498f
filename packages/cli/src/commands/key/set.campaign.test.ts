/** Tests `kqueuey key set` against a stub node. */
import { json } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { runCommand } from "../../testing/command-line.ts";
import { startAdminNode } from "../../testing/http-node.ts";

test("key set sends the new rights, and prints them below the old ones", async () => {
  const node = await startAdminNode((request, response) => {
    void json(request).then((body) => {
      const isUpdate = request.url?.endsWith("/UpdateKey") === true;
      response.end(JSON.stringify({ key: isUpdate ? body : { id: "shop", allow: ["watch"] } }));
    });
  });
  onTestFinished(node.close);
  const words = ["key", "set", "shop", "--allow", "send:a, receive:b", "--endpoint", node.url];
  expect(await runCommand(words)).toEqual({
    code: 0,
    out: "access key  shop\nold rights  watch\nnew rights  send:a, receive:b\n",
    err: "",
  });
});

test.each([
  ["keeps the limits that are not given", true, "new limits  5 calls/s, 2 queues\n"],
  ["fails if the node ignores the limits", false, "too old to change the limits"],
])("key set %s", async (_title, knowsLimits, expected) => {
  const key = { id: "shop", allow: ["send"], limits: { connections: 1, queues: 2 } };
  const node = await startAdminNode((request, response) => {
    void json(request).then((body) => {
      const isApplied = knowsLimits && request.url?.endsWith("/UpdateKey") === true;
      response.end(JSON.stringify({ key: isApplied ? body : key }));
    });
  });
  onTestFinished(node.close);
  const line = `key set shop --calls-per-second 5 --connections off --endpoint ${node.url}`;
  const { out, err } = await runCommand(line.split(" "));
  expect(out + err).toContain(expected);
});
