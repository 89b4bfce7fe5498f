/** Tests listing and discarding lost messages with `kqueuey cluster lost`. */
import type { RequestListener } from "node:http";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { type CommandLine, setUp } from "../../testing/command-line.ts";
import { startAdminNode } from "../../testing/http-node.ts";

const LOST = { queue: "orders", messageId: "a-uuid", entry: 7, offset: 30 };

/** Runs the command against three stubbed nodes, of which node 1 is the leader. Also returns their requests. */
async function run(messages: readonly object[], ...args: string[]) {
  const requests: string[] = [];
  const t = await withLeader((request, response) => {
    void text(request).then((body) => {
      requests.push(`${request.url?.split("/").at(-1)} ${body}`);
      response.end(JSON.stringify({ count: messages.length, messages }));
    });
  }, 3);
  return { ...(await t.run("cluster", "lost", ...args)), requests };
}

/** A command line whose cluster's nodes have this HTTP handler. */
async function withLeader(handler: RequestListener, size = 1): Promise<CommandLine> {
  const { url: clientUrl, close } = await startAdminNode(handler, size);
  onTestFinished(close);
  const t = setUp({ env: { KQUEUEY_ENDPOINT: clientUrl } });
  t.spy.stubStatus([{ clientUrl }]);
  return t;
}

function respondWith(status: number, body: string): RequestListener {
  return (_, response) => void response.writeHead(status).end(body);
}

test("cluster lost lists the lost messages that the leader reports", async () => {
  const { code, out, requests } = await run([LOST]);
  expect(code).toBe(0);
  expect(out).toBe("1 lost\n\nQUEUE   MESSAGE ID\norders  a-uuid\n");
  expect(requests).toEqual(["ListLostMessages {}"]);
});

test("cluster lost --discard sends the discard request to every node, the leader first", async () => {
  const { out, requests } = await run([LOST], "--discard", "--json");
  expect(JSON.parse(out)).toEqual({ count: 1, discarded: 1, messages: [LOST] });
  const request = 'DiscardLostMessages {"messages":[{"entry":"7","offset":30}]';
  expect(requests[1]).toBe(`${request}}`);
  expect(requests.slice(2).sort()).toEqual([2, 3].map((id) => `${request},"node":${id}}`));
});

test("cluster lost --discard sends no discard request when no message is lost", async () => {
  const { out, requests } = await run([], "--discard");
  expect(out).toBe("no lost messages\n");
  expect(requests).toHaveLength(1);
});

test.each([
  ["requires an access key", respondWith(401, "no credentials"), 5, "UNAUTHENTICATED"],
  ["denies access", respondWith(403, "the admin right is missing"), 5, "ACCESS_DENIED"],
])(
  "cluster lost fails instead of listing nothing when the node %s",
  async (_, handler, code, error) => {
    const result = await (await withLeader(handler)).run("cluster", "lost");
    expect(result).toMatchObject({ code, out: "", err: expect.stringContaining(error) });
  },
);

test.each(["cluster lost", "doctor"])(
  "%s exits with 130 on Ctrl-C and does not report a node as unreachable",
  async (line) => {
    const t = await withLeader(() => t.stop.abort("SIGINT"));
    expect(await t.run(...line.split(" "))).toEqual({ code: 130, out: "", err: "" });
  },
);
