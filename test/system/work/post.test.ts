/** Tests `kqueuey work --post` with real HTTP servers. */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { shareCluster } from "../harness/fixture.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";
import { prepareWork, printed } from "./work-fixture.ts";

const cluster = shareCluster({ nodes: 1 });

/** Starts an application. `runs` has the body and the attempt number of each request. */
async function startApplication(handle: (text: string, response: ServerResponse) => unknown) {
  const [port] = await freePorts(1);
  const runs: string[] = [];
  const requests: { head: IncomingMessage; body: Buffer }[] = [];
  const server = createServer((head, response) => {
    const respond = (body: Buffer): void => {
      requests.push({ head, body });
      runs.push(`${body.toString()}${String(head.headers["kqueuey-attempt"])}`);
      handle(body.toString(), response);
    };
    buffer(head).then(respond, () => undefined);
  });
  const start = () => new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  const stop = (): void => server.close().closeAllConnections();
  onTestFinished(stop);
  await start();
  const post = ["--post", `http://me:hunter2@127.0.0.1:${port}/jobs?key=hunter2`];
  return { server, runs, requests, start, stop, post };
}

const inOneGroup = (...bodies: string[]) =>
  bodies.map((body) => ({ body, groupId: "g", key: body }));

test("a request has the binary body and encoded metadata, and the response has the result", async () => {
  const { queue, work } = await prepareWork(await cluster());
  const app = await startApplication((_, response) => response.end('{"result":"é"}'));
  const worker = await work([...app.post, "--header", "Content-Type: image/png"]);
  const body = Buffer.from([0, 255, 13, 10]);
  const attributes = { traceparent: "a\r\nX-Injected: 1", note: "\0\u007f😀" };
  const { data } = await queue.call({
    body,
    groupId: "é 1+1%",
    attributes: { DeadLetterReason: "\0😀".repeat(400), raw: body, ...attributes },
  });
  expect(data).toBe("é");
  const [request] = app.requests;
  expect([request?.body, request?.head.url]).toEqual([body, "/jobs?key=hunter2"]);
  const headers = request?.head.headers ?? {};
  expect(headers).toMatchObject({
    authorization: `Basic ${btoa("me:hunter2")}`,
    "content-type": "image/png",
    "kqueuey-group": "%C3%A9%201%2B1%25",
  });
  expect([headers["traceparent"], headers["x-injected"]]).toEqual([undefined, undefined]);
  expect(JSON.parse(String(headers["kqueuey-attributes"]))).toEqual({
    DeadLetterReason: "\0😀".repeat(400),
    raw: { base64: "AP8NCg==" },
    ...attributes,
  });
  expect(worker.output).not.toContain("hunter2");
});

test("the request for a parent has its counts as JSON", async () => {
  const { queue, work } = await prepareWork(await cluster());
  const app = await startApplication((_, response) => response.end());
  await work(app.post);
  await queue.call({ body: "parent", children: 0 });
  expect(app.requests[0]?.head.headers["kqueuey-children"]).toBe(
    '{"total":0,"done":0,"failed":0,"pending":0,"failedIndexes":[]}',
  );
});

test("attributes that the server refuses fail their job, with a reason that names --batch", async () => {
  const { queue, work } = await prepareWork(await cluster());
  const app = await startApplication((_, response) => response.end());
  await work(app.post);
  for (const bytes of [20_000, 900_000]) {
    const call = queue.call({ body: "x", attributes: { large: "x".repeat(bytes) } });
    await expect(call).rejects.toThrow("use --batch");
  }
  expect(app.requests).toEqual([]);
});

test("only a valid JSON object or array is declared as JSON", async () => {
  const { queue, work, deadLetters } = await prepareWork(await cluster());
  const app = await startApplication((_, response) => response.end());
  await queue.sendBatch([' {"a":1}', "[]", "[INFO] text", "7"]);
  await work(app.post);
  await deadLetters();
  const json = app.requests.filter(
    ({ head }) => head.headers["content-type"] === "application/json",
  );
  expect(json.map(({ body }) => body.toString()).sort()).toEqual([' {"a":1}', "[]"]);
});

test("the status decides the outcome, and only the header dead-letters a job at once", async () => {
  const { queue, work, deadLetters } = await prepareWork(await cluster(), { attempts: 2 });
  const postponed = new Set(["429:", "503:"]);
  const app = await startApplication((text, response) => {
    const status = Number.parseInt(text, 10);
    if (text === "422:") response.setHeader("KQueuey-Dead-Letter", "no caf%C3%A9");
    const isDone = (status === 429 || status === 503) && !postponed.delete(text);
    response.writeHead(isDone ? 204 : status, { "Retry-After": "1", Location: "/other" });
    response.end(status === 200 ? Buffer.alloc(9_000_000) : "why\u001b[2J");
  });
  await queue.sendBatch(["200:", "307:", "400:", "422:", "429:", "503:"]);
  const worker = await work(app.post);
  expect(await deadLetters()).toEqual({
    "307:": "HTTP 307: the worker does not follow the redirect to /other",
    "400:": "HTTP 400: why [2J",
    "422:": "no café",
  });
  expect(app.runs.sort().join(" ")).toBe(
    "200:1 307:1 307:2 400:1 400:2 422:1 429:1 429:1 503:1 503:1",
  );
  expect(worker.output).not.toContain("\u001b");
});

test("an application that starts late and is killed during a job uses no attempt and keeps the FIFO order", async () => {
  const { client, queue, work, deadLetters } = await prepareWork(await cluster(), { isFifo: true });
  const app = await startApplication((_, response) => {
    if (app.runs.length === 2) app.stop();
    else response.end();
  });
  app.stop();
  await queue.sendBatch(inOneGroup("a", "b", "c"));
  const worker = await work(app.post);
  await printed(worker, "ECONNREFUSED");
  await app.start();
  await until(() => /available again.*is unavailable/s.test(worker.output), {
    what: "the second outage",
  });
  await until(async () => (await client.describeQueue(queue.name)).inFlight === 0, {
    what: "the worker to return its messages",
  });
  await app.start();
  expect(await deadLetters()).toEqual({});
  expect(app.runs).toEqual(["a1", "b1", "b1", "c1"]);
});

test("a TCP proxy that closes every connection while the application is down uses no attempt", async () => {
  const { queue, work, deadLetters } = await prepareWork(await cluster());
  const app = await startApplication((_, response) => response.end());
  const worker = await work(app.post);
  const refuse = (socket: Socket): unknown => socket.destroy();
  app.server.on("connection", refuse);
  await queue.sendBatch(["a", "b", "c"]);
  await printed(worker, "is unavailable");
  app.server.off("connection", refuse);
  expect(await deadLetters()).toEqual({});
  expect(app.runs.sort()).toEqual(["a1", "b1", "c1"]);
});

test("connections are reused, and a stale one uses no attempt", async () => {
  const { queue, work, deadLetters } = await prepareWork(await cluster(), { isFifo: true });
  const used = new Set<unknown>();
  let done = "";
  const app = await startApplication((text, response) => {
    if (used.has(response.socket)) return response.destroy();
    used.add(response.socket);
    done += text;
    return response.end();
  });
  await queue.sendBatch(inOneGroup("a", "b", "c", "d", "e", "f"));
  await work(app.post);
  expect([await deadLetters(), done]).toEqual([{}, "abcdef"]);
  expect(app.runs.length).toBeGreaterThan(done.length);
});

test("a job that crashes the application is dead-lettered, and the jobs that ran beside it are not", async () => {
  const { client, queue, work, deadLetters } = await prepareWork(await cluster());
  // A healthy job keeps running until the worker has postponed all other jobs, which it could have started instead.
  const respondWhenOthersWait = async (response: ServerResponse): Promise<void> => {
    const areOthersWaiting = async (): Promise<boolean> => {
      const { available, inFlight } = await client.describeQueue(queue.name);
      return available === 0 && inFlight === 1;
    };
    await until(areOthersWaiting, { what: "the worker to postpone the other jobs" });
    response.end();
  };
  const app = await startApplication(async (text, response) => {
    if (app.runs.length < 3) return;
    if (app.runs.length === 3) app.stop();
    else if (text === "poison") app.server.closeAllConnections();
    else await respondWhenOthersWait(response);
  });
  await queue.sendBatch(["a", "poison", "b"]);
  await printed(await work(app.post), "is unavailable");
  await app.start();
  expect(await deadLetters()).toEqual({ poison: expect.stringContaining("no complete response") });
  expect(app.runs.sort()).toEqual(["a1", "a1", "b1", "b1", "poison1", "poison1"]);
});

test("a job outlasts the idle timeout of its connection, and the job timeout closes the connection", async () => {
  const { queue, work, deadLetters } = await prepareWork(await cluster());
  const app = await startApplication((text, response) => {
    if (text !== "silent") response.write("{");
    if (text === "truncated") response.socket?.end();
  });
  await queue.sendBatch(["silent", "unfinished", "truncated"]);
  await work([...app.post, "--job-timeout", "5s"]);
  expect(await deadLetters()).toEqual({
    silent: "timed out after 5s",
    unfinished: "timed out after 5s",
    truncated: expect.stringContaining("no complete response"),
  });
  await until(() => app.requests.every(({ head }) => head.socket.destroyed), {
    what: "the connections to close",
  });
});

test.each([429, 503])("the worker pauses while every response is a %d", async (refusal) => {
  const { queue, work, deadLetters } = await prepareWork(await cluster());
  let status = refusal;
  const app = await startApplication((_, response) =>
    response.writeHead(status, { "Retry-After": "1" }).end(),
  );
  await queue.sendBatch(Array.from({ length: 150 }, () => "a"));
  await printed(await work(app.post), `every job with HTTP ${refusal}`);
  status = 204;
  expect(await deadLetters()).toEqual({});
});

test.each([
  ["single jobs", []],
  ["batches", ["--batch", "10"]],
])("429s for %s of one group hold that group, and another group's job runs", async (_, flags) => {
  const { client, queue, work } = await prepareWork(await cluster());
  const app = await startApplication((text, response) =>
    response.writeHead(text.includes("unlimited") ? 204 : 429, { "Retry-After": "600" }).end(),
  );
  const backlog = Array.from({ length: 2_000 }, () => ({ body: "page", groupId: "throttled" }));
  await queue.sendBatch(backlog);
  const last = (await queue.send({ body: "last", groupId: "throttled" })).messageId;
  const worker = await work([...app.post, ...flags]);
  await until(async () => /\bhold\b/.test((await client.explainMessage(queue.name, last)).text), {
    what: "the group to be on hold",
  });
  await queue.call({ body: "unlimited", groupId: "other" });
  expect(worker.output).not.toContain("is unavailable");
});

test.each([
  [429, 100],
  [503, 1],
])(
  "the worker pauses while every response is a %d (message groups: %d)",
  async (status, groups) => {
    const { queue, work } = await prepareWork(await cluster());
    const app = await startApplication((_, response) => response.writeHead(status).end());
    await queue.sendBatch(
      Array.from({ length: 300 }, (_, at) => ({ body: "a", groupId: `${at % groups}` })),
    );
    await printed(await work(app.post), `every job with HTTP ${status}`);
  },
);

/** The long wait ensures that the first batch has all three jobs. */
const BATCH_OF_THREE = ["--batch", "3", "--batch-wait", "10s", "--concurrency", "1"];

test("a batch is a JSON array, and its response fails one job and completes another with outputs", async () => {
  const { client, queue, work, deadLetters } = await prepareWork(await cluster());
  await client.createQueue("after-batch");
  const app = await startApplication((text, response) => {
    const jobs: { messageId: string; body?: string }[] = JSON.parse(text);
    const idOf = (body: string) => jobs.find((job) => job.body === body)?.messageId;
    const outcomes = [
      { messageId: idOf("bad"), error: "no such user" },
      { messageId: idOf("good"), result: 7, send: [{ queue: "after-batch", body: "next" }] },
    ];
    response.end(JSON.stringify({ outcomes }));
  });
  await queue.sendBatch([{ body: Buffer.from([255]), attributes: { a: "b" } }, "bad"]);
  const [{ data }] = await Promise.all([
    queue.call("good"),
    work([...app.post, ...BATCH_OF_THREE]),
  ]);
  expect([data, await deadLetters()]).toEqual([7, { bad: "failed: no such user" }]);
  expect(await client.queue("after-batch").receive()).toMatchObject([{ text: "next" }]);
  expect(app.requests.map(({ body }): unknown => JSON.parse(body.toString()))).toMatchObject([
    [{ bodyBase64: "/w==", attributes: { a: "b" }, attempt: 1 }, { body: "bad" }, { body: "good" }],
  ]);
});

test("a batch that gets an error status is split, and only its bad job uses an attempt", async () => {
  const { queue, work, deadLetters } = await prepareWork(await cluster());
  const app = await startApplication((text, response) =>
    response.writeHead(text.includes("poison") ? 500 : 200).end("why"),
  );
  await queue.sendBatch(["a", "poison", "b"]);
  await printed(await work([...app.post, ...BATCH_OF_THREE]), "a batch of 3 jobs failed");
  expect(await deadLetters()).toEqual({ poison: "HTTP 500: why" });
});

test("a job whose batch causes an outage every time is dead-lettered, and the others are not", async () => {
  const { client, queue, work, deadLetters } = await prepareWork(await cluster());
  const app = await startApplication((text, response) => {
    if (text.includes("poison")) app.stop();
    else response.end();
  });
  await queue.sendBatch(["a", "b", "poison"]);
  await work([...app.post, "--batch", "3", "--concurrency", "1"]);
  // The application restarts only after the worker has given up waiting for it and has returned its jobs.
  const restartUntilEmpty = async (): Promise<boolean> => {
    const isDown = !app.server.listening;
    const { available, inFlight, delayed } = await client.describeQueue(queue.name);
    if (isDown && inFlight === 0) await app.start();
    return available + inFlight + delayed === 0;
  };
  await until(restartUntilEmpty, { what: "the queue to be empty" });
  expect(await deadLetters()).toEqual({ poison: expect.stringContaining("no complete response") });
});
