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
  ["keeps the limits that are not given", 9, "new limits  5 calls/s, 2 queues\n"],
  ["fails on a cluster that would ignore the limits", 8, "this client needs level 9"],
])("key set %s", async (_title, level, expected) => {
  const key = { id: "shop", allow: ["send"], limits: { connections: 1, queues: 2 } };
  const node = await startAdminNode(
    (request, response) => {
      void json(request).then((body) => {
        const isUpdate = request.url?.endsWith("/UpdateKey") === true;
        response.end(JSON.stringify({ key: isUpdate ? body : key }));
      });
    },
    1,
    level,
  );
  onTestFinished(node.close);
  const line = `key set shop --calls-per-second 5 --connections off --endpoint ${node.url}`;
  const { out, err } = await runCommand(line.split(" "));
  expect(out + err).toContain(expected);
});
