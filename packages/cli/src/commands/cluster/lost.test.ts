import type { RequestListener } from "node:http";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import type { CliContext } from "../../environment.ts";
import { runCli } from "../../program.ts";
import { setUp } from "../../testing/command-line.ts";
import { FakeCluster, fakeClient } from "../../testing/fake-client.ts";
import { startHttpNode } from "../../testing/http-node.ts";

const LOST = { queue: "orders", messageId: "a-uuid", entry: 7, offset: 30 };

afterEach(() => vi.unstubAllGlobals());

/** Three nodes, the second of which leads; gives what was printed and who was asked. */
async function run(messages: readonly object[], ...args: string[]) {
  const asked: string[] = [];
  vi.stubGlobal("fetch", async (url: URL, init: RequestInit) => {
    asked.push(`${init.method ?? "GET"} ${url.href} ${init.body ?? ""}`.trim());
    return Response.json({ isLeader: true, count: messages.length, messages });
  });
  const cluster = new FakeCluster();
  const about = { role: "follower", peerAddress: "", appliedIndex: 1, healthy: true } as const;
  const nodes = [1, 2, 3].map((id) => ({
    ...about,
    id,
    clientUrl: `http://node-${id}:9324`,
    conditions: [],
  }));
  cluster.status = { clusterId: "dev", leader: 2, term: 3, nodes, pausedQueues: [] };
  let out = "";
  const context: CliContext = {
    env: {},
    out: (text) => {
      out += text;
    },
    err: () => undefined,
    outIsTerminal: true,
    lines: undefined,
    readFile: () => new Uint8Array(0),
    connect: () => fakeClient(cluster),
    signal: new AbortController().signal,
    becomeService: () => undefined,
    nowMs: () => 0,
    mainPath: "main.js",
  };
  const code = await runCli(["cluster", "lost", ...args], context);
  return { code, out, asked };
}

test("names what the leader knows to be lost", async () => {
  const { code, out, asked } = await run([LOST]);
  expect(code).toBe(0);
  expect(out).toBe("1 lost\n\nQUEUE   MESSAGE ID\norders  a-uuid\n");
  expect(asked).toEqual(["GET http://node-2:9324/lostz"]);
});

test("tells every node what is given up, the leader first", async () => {
  const { out, asked } = await run([LOST], "--give-up", "--json");
  expect(JSON.parse(out)).toEqual({ count: 1, givenUp: 1, messages: [LOST] });
  const order = '/lostz {"messages":[{"entry":7,"offset":30}]}';
  expect(asked.slice(1)).toEqual([2, 1, 3].map((id) => `POST http://node-${id}:9324${order}`));
});

test("has nothing to give up where nothing is lost", async () => {
  const { out, asked } = await run([], "--give-up");
  expect(out).toBe("no message is lost\n");
  expect(asked).toHaveLength(1);
});

const answerWith =
  (status: number, body: string): RequestListener =>
  (_, response) =>
    void response.writeHead(status).end(body);

test.each([
  ["leads no more", answerWith(200, '{"isLeader":false,"count":0,"messages":[]}'), 4, "try again"],
  ["is shown no key", answerWith(401, "show one"), 5, "UNAUTHENTICATED"],
  ["is shown a key of less", answerWith(403, "it lacks admin"), 5, "ACCESS_DENIED"],
])("a node that %s is not taken to say that nothing is lost", async (_, answer, code, text) => {
  const { t } = await leaderThat(answer);
  const ended = await t.run("cluster", "lost");
  expect(ended).toMatchObject({ code, out: "", err: expect.stringContaining(text) });
});

test.each([["lost"], ["doctor"]])("Ctrl-C ends %s, which then blames no node", async (command) => {
  const { t } = await leaderThat(() => t.stop.abort("SIGINT"));
  const words = command === "lost" ? ["cluster", "lost"] : [command];
  expect(await t.run(...words)).toEqual({ code: 130, out: "", err: "" });
});

/** A cluster whose one node treats requests so. */
async function leaderThat(answer: RequestListener) {
  const { url: clientUrl, close } = await startHttpNode(answer);
  onTestFinished(close);
  const t = setUp();
  const about = { role: "leader", peerAddress: "", appliedIndex: 1, healthy: true } as const;
  const nodes = [{ ...about, id: 1, clientUrl, conditions: [] }];
  t.cluster.status = { ...t.cluster.status, leader: 1, nodes };
  return { t };
}
