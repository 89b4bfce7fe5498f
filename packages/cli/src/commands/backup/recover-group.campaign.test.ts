/** Tests the requests and the output of `kqueuey recover --group`. */
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";
import { startAdminNode } from "../../testing/http-node.ts";

const LOST = { group: 4, lostNodes: [4, 5], queues: ["orders"] };

/** Runs the command against a node that responds with `result`. Also returns the node's requests. */
async function run(result: object, ...args: string[]) {
  const requests: string[] = [];
  const { url, close } = await startAdminNode((request, response) => {
    void text(request).then((body) => {
      requests.push(body);
      response.end(JSON.stringify(result));
    });
  }, 1);
  onTestFinished(close);
  const t = setUp({ env: { KQUEUEY_ENDPOINT: url } });
  return { ...(await t.run("recover", ...args)), requests };
}

test.each([
  [
    [{ node: 2, term: 3, entry: 9 }],
    "are permanently lost",
    "kqueuey recover --group 4 --from 2\n",
  ],
  [[], "ALL their messages are permanently lost", "kqueuey recover --group 4 --empty\n"],
])("with the survivors %j, the loss is stated first", async (survivors, loss, command) => {
  const { code, out, requests } = await run({ ...LOST, survivors }, "--group", "4");
  expect([code, requests]).toEqual([0, ['{"group":4}']]);
  for (const part of ["1 queue (orders)", loss, command]) expect(out).toContain(part);
});

test.each([
  [undefined, /copied\.\nRecover any/],
  [
    { count: 1, first: [{ queue: "orders", messageId: "a" }] },
    /1 parent was waiting for children:\n {2}orders a\nIf/,
  ],
  [
    { count: 3, first: [{ queue: "orders", messageId: "a" }] },
    /3 parents were .*\n.*\n {2}and 2 more/,
  ],
  [{}, /could not be read/],
])("a recovery names the waiting parents %j", async (waitingParents, expected) => {
  const result = { ...LOST, recovered: true, nodes: [1, 2, 3], waitingParents };
  expect((await run(result, "--group", "4", "--from", "2")).out).toMatch(expected);
});

test.each([
  [["--group", "4", "--from", "2"], ['{"group":4,"from":2}']],
  [["--group", "4", "--empty"], ['{"group":4,"empty":true}']],
  [["--group", "4", "--empty", "--from", "2"], []],
  [["--group", "4", "--to", "file"], []],
  [["--group", "4", "directory"], []],
  [["--from", "2"], []],
  [[], []],
])("recover %j sends %j", async (args, expected) => {
  const { code, requests } = await run({ ...LOST, recovered: true, nodes: [1, 2, 3] }, ...args);
  expect([code, requests]).toEqual([expected.length === 0 ? 2 : 0, expected]);
});
