/** Tests retries and lost responses in the commands that create secrets. */
import type { RequestListener } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { setUp } from "../testing/command-line.ts";
import { startAdminNode } from "../testing/http-node.ts";

/** Runs a command against a stopped node and a stub node with this handler. Also returns the stub's requests. */
async function run(handler: RequestListener, ...words: string[]) {
  const requests: string[] = [];
  const node = await startAdminNode((request, response) => {
    requests.push(`${request.method} ${request.url}`);
    request.resume().on("end", () => handler(request, response));
  });
  onTestFinished(node.close);
  const stopped = await startAdminNode(() => undefined);
  stopped.close();
  const ended = await setUp().run(...words, "--endpoint", `${stopped.url},${node.url}`);
  return { ...ended, requests };
}

/** The response of a proxy whose upstream node timed out. */
const gatewayTimeout: RequestListener = (_, response) => void response.writeHead(504).end("<html>");
const loseResponse: RequestListener = (request) => void request.socket.destroy();
const outcomeUnknown: RequestListener = (_, response) => {
  response.writeHead(503, { "content-type": "application/json" });
  response.end(JSON.stringify({ code: "OUTCOME_UNKNOWN", message: "the leader is gone" }));
};

test.each([
  ["rotate", loseResponse, ["key", "rotate", "shop"], "kqueuey key show shop"],
  ["rotate", outcomeUnknown, ["key", "rotate", "shop"], "kqueuey key show shop"],
  ["rotate", gatewayTimeout, ["key", "rotate", "shop"], "within a minute"],
  ["create", loseResponse, ["key", "create", "shop", "--allow", "all"], "kqueuey key show shop"],
  ["secure", loseResponse, ["cluster", "secure"], "KQUEUEY_ACCESS_KEY=admin:"],
])("%s is not retried after a lost response, and prints recovery advice", async (...row) => {
  const [, handler, words, advice] = row;
  const { code, err, requests } = await run(handler, ...words);
  expect(requests).toHaveLength(1);
  expect(code).toBe(4);
  expect(err).toContain("kqueuey: OUTCOME_UNKNOWN: ");
  expect(err).toContain(advice);
});

test("cluster secure prints the administrator's key when the response is lost or the user presses Ctrl-C", async () => {
  const ends: (() => void)[] = [];
  const shown: unknown[] = [];
  const node = await startAdminNode((request, response) => {
    request.setEncoding("utf8").on("data", (body: string) => {
      const { id, secret } = JSON.parse(body);
      shown.push(`KQUEUEY_ACCESS_KEY=${id}:${secret}\n`);
      ends.shift()?.() ?? response.destroy();
    });
  });
  onTestFinished(node.close);
  const t = setUp();
  const secure = ["cluster", "secure", "--key", "ops", "--endpoint", node.url];
  const ended = [await t.run(...secure)];
  ends.push(() => t.stop.abort("SIGINT"));
  ended.push(await t.run(...secure));
  expect(ended).toMatchObject(
    [4, 130].map((code, at) => ({ code, out: "", err: expect.stringContaining(`${shown[at]}`) })),
  );
  expect(new Set(shown).size).toBe(2);
});

test("key rotate is retried when a node reports that it is unavailable", async () => {
  let attempts = 0;
  const { code, out } = await run(
    (_, response) => {
      attempts += 1;
      response.writeHead(attempts === 1 ? 503 : 200, { "content-type": "application/json" });
      const rejection = { code: "UNAVAILABLE", message: "no node leads" };
      response.end(
        JSON.stringify(
          attempts === 1 ? rejection : { key: { id: "shop" }, secret: "s", auth: "all" },
        ),
      );
    },
    ...["key", "rotate", "shop"],
  );
  expect([code, attempts]).toEqual([0, 2]);
  expect(out).toContain("secret      s\n");
});
