/** Tests listing and discarding lost messages with `kqueuey cluster lost`. */
import type { RequestListener } from "node:http";
import { NODE_HEADER } from "@kqueuey/contract";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { type CommandLine, setUp } from "../../testing/command-line.ts";
import { startHttpNode } from "../../testing/http-node.ts";

const LOST = { queue: "orders", messageId: "a-uuid", entry: 7, offset: 30 };

afterEach(() => vi.unstubAllGlobals());

/** Runs the command against three stubbed nodes, of which node 2 is the leader. Also returns their requests. */
async function run(messages: readonly object[], ...args: string[]) {
  const requests: string[] = [];
  vi.stubGlobal("fetch", async (url: URL, init: RequestInit) => {
    requests.push(`${init.method ?? "GET"} ${url.href} ${init.body ?? ""}`.trim());
    return Response.json(
      { isLeader: true, count: messages.length, messages },
      { headers: { [NODE_HEADER]: url.searchParams.get("node") ?? "" } },
    );
  });
  const t = setUp();
  const nodes = [1, 2, 3].map((id) => ({ clientUrl: `http://node-${id}:9324` }));
  t.spy.stubStatus(nodes, { leader: 2 });
  return { ...(await t.run("cluster", "lost", "-e", "proxy:9324", ...args)), requests };
}

/** A command line whose cluster has one node with this HTTP handler. */
async function withLeader(handler: RequestListener): Promise<CommandLine> {
  const { url: clientUrl, close } = await startHttpNode(handler);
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
  expect(requests).toEqual(["GET http://proxy:9324/lostz?node=2"]);
});

test.each(["--discard", "--give-up"])(
  "cluster lost %s sends the discard request to every node, the leader first",
  async (flag) => {
    const { out, requests } = await run([LOST], flag, "--json");
    expect(JSON.parse(out)).toEqual({ count: 1, discarded: 1, givenUp: 1, messages: [LOST] });
    const request = '{"messages":[{"entry":7,"offset":30}]}';
    expect(requests.slice(1)).toEqual(
      [2, 1, 3].map((id) => `POST http://proxy:9324/lostz?node=${id} ${request}`),
    );
  },
);

test("the help of cluster lost shows --discard and hides --give-up", async () => {
  const { out } = await run([], "--help");
  expect(out).toContain("--discard");
  expect(out).not.toContain("--give-up");
});

test("cluster lost --discard sends no discard request when no message is lost", async () => {
  const { out, requests } = await run([], "--discard");
  expect(out).toBe("no lost messages\n");
  expect(requests).toHaveLength(1);
});

test.each([
  [
    "is no longer the leader",
    respondWith(200, '{"isLeader":false,"count":0,"messages":[]}'),
    4,
    "try again",
  ],
  ["requires an access key", respondWith(401, "no credentials"), 5, "UNAUTHENTICATED"],
  ["denies access", respondWith(403, "the admin right is missing"), 5, "ACCESS_DENIED"],
])(
  "cluster lost fails instead of listing nothing when the node %s",
  async (_, handler, code, text) => {
    const result = await (await withLeader(handler)).run("cluster", "lost");
    expect(result).toMatchObject({ code, out: "", err: expect.stringContaining(text) });
  },
);

test.each(["cluster lost", "doctor"])(
  "%s exits with 130 on Ctrl-C and does not report a node as unreachable",
  async (line) => {
    const t = await withLeader(() => t.stop.abort("SIGINT"));
    expect(await t.run(...line.split(" "))).toEqual({ code: 130, out: "", err: "" });
  },
);
