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
