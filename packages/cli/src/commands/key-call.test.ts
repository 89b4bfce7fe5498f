/** Tests retries and lost responses in the commands that create secrets. */
import type { RequestListener } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { setUp } from "../testing/command-line.ts";
import { startHttpNode } from "../testing/http-node.ts";

/** Runs a command against a stopped node and a stub node with this handler. Also returns the stub's requests. */
async function run(answer: RequestListener, ...words: string[]) {
  const asked: string[] = [];
  const node = await startHttpNode((request, response) => {
    asked.push(`${request.method} ${request.url}`);
    request.resume().on("end", () => answer(request, response));
  });
  onTestFinished(node.close);
  const stopped = await startHttpNode(() => undefined);
  stopped.close();
  const ended = await setUp().run(...words, "--endpoint", `${stopped.url},${node.url}`);
  return { ...ended, asked };
}

/** The response of a proxy whose upstream node timed out. */
const giveUp: RequestListener = (_, response) => void response.writeHead(504).end("<html>");
const loseAnswer: RequestListener = (request) => void request.socket.destroy();
const unknownToNode: RequestListener = (_, response) => {
  response.writeHead(503, { "content-type": "application/json" });
  response.end(JSON.stringify({ code: "OUTCOME_UNKNOWN", message: "the leader is gone" }));
};

test.each([
  ["rotate", loseAnswer, ["key", "rotate", "shop"], "kqueuey key show shop"],
  ["rotate", unknownToNode, ["key", "rotate", "shop"], "kqueuey key show shop"],
  ["rotate", giveUp, ["key", "rotate", "shop"], "within a minute"],
  ["create", loseAnswer, ["key", "create", "shop", "--allow", "all"], "kqueuey key show shop"],
  ["secure", loseAnswer, ["cluster", "secure"], "accessKeysFile"],
])("%s makes one secret at most, and says what to do when its answer is lost", async (...row) => {
  const [, answer, words, advice] = row;
  const { code, err, asked } = await run(answer, ...words);
  expect(asked).toHaveLength(1);
  expect(code).toBe(4);
  expect(err).toContain("kqueuey: OUTCOME_UNKNOWN: ");
  expect(err).toContain(advice);
});

test("who closes a cluster is told its key though the answer is lost, or he doesn't wait for it", async () => {
  const ends: (() => void)[] = [];
  const shown: unknown[] = [];
  const node = await startHttpNode((request, response) => {
    request.setEncoding("utf8").on("data", (body: string) => {
      const { id, secret } = JSON.parse(body);
      shown.push(`KQUEUEY_ACCESS_KEY=${id}:${secret}.`);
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

test("a key that can't be made now is asked for again", async () => {
  let tries = 0;
  const { code, out } = await run(
    (_, response) => {
      tries += 1;
      response.writeHead(tries === 1 ? 503 : 201, { "content-type": "application/json" });
      const refusal = { code: "UNAVAILABLE", message: "no node leads" };
      response.end(
        JSON.stringify(tries === 1 ? refusal : { id: "shop", secret: "s", auth: "all" }),
      );
    },
    ...["key", "rotate", "shop"],
  );
  expect({ code, tries }).toEqual({ code: 0, tries: 2 });
  expect(out).toContain("secret      s\n");
});

test("an order that nobody could take in time is known not to be carried out", async () => {
  // fetch is stubbed: over a real connection the timeout could hit mid-response and leave the outcome unknown.
  const refusal = JSON.stringify({ code: "UNAVAILABLE", message: "no node leads" });
  const refuse = vi.fn(() => Promise.resolve(new Response(refusal, { status: 503 })));
  vi.stubGlobal("fetch", refuse);
  onTestFinished(() => void vi.unstubAllGlobals());
  const words = ["key", "rotate", "shop", "--timeout", "400ms"];
  const { code, err } = await setUp().run(...words, "--endpoint", "http://127.0.0.1:1");
  expect(refuse).toHaveBeenCalled();
  expect(code).toBe(4);
  expect(err).toContain("kqueuey: UNAVAILABLE: no node leads\n");
});
