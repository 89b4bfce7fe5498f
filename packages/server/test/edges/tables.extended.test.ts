/**
 * Runs the permission table and the SQS conformance table over HTTP through edge processes. The engine runs in this
 * process on simulated time, which the rows advance. The edges have the real clock.
 */
import { request as httpRequest, type IncomingMessage } from "node:http";
import { basename } from "node:path/posix";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { ownerOfManagedQueue } from "@kqueuey/contract";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import type { PlainHandler, PlainRequest, PlainResponse } from "../../src/http/exchange.ts";
import {
  callOnStream,
  connect,
  openStream,
  sqsJson,
  type TestKey,
  watch,
} from "../auth/api-calls.ts";
import { testAuthorization } from "../auth/authorization-cases.ts";
import { type GuardedNode, startGuardedNode } from "../auth/guarded-node.ts";
import { ok } from "../sqs/conformance/behaviour.ts";
import { BEHAVIOURS } from "../sqs/conformance/index.ts";
import { SqsCaller } from "../sqs/sqs-caller.ts";

/** Sends its requests to the node's port. Time advances only when all of them have been answered or are waiting. */
class HttpCaller extends SqsCaller {
  readonly #url: string;
  #inFlight = 0;
  #advanced: Promise<void> = Promise.resolve();

  constructor({ cluster, url }: GuardedNode) {
    super({ cluster });
    this.#url = url;
    const advance = cluster.advance.bind(cluster);
    cluster.advance = (ms) => {
      this.#advanced = this.#advanced.then(async () => {
        while (cluster.node.waiting !== this.#inFlight) await pause(1);
        advance(ms);
      });
    };
  }

  override get api(): PlainHandler {
    return { handle: (request) => this.#advanced.then(() => this.#send(request)) };
  }

  async #send({ method, path, query, headers, body }: PlainRequest): Promise<PlainResponse> {
    this.#inFlight += 1;
    try {
      const options = {
        method,
        path: query === "" ? path : `${path}?${query}`,
        headers: { ...headers },
      };
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        httpRequest(this.#url, options, resolve).on("error", reject).end(body);
      });
      const { rawHeaders, statusCode: status = 0 } = response;
      const pairs = rawHeaders.flatMap((name, at) => (at % 2 ? [] : [[name, rawHeaders[at + 1]]]));
      return { status, headers: Object.fromEntries(pairs), body: await text(response) };
    } finally {
      this.#inFlight -= 1;
    }
  }
}

let node: GuardedNode;
let sqs: HttpCaller;

beforeAll(async () => {
  // The rows address the node under this name, and do not come from a trusted proxy.
  const allowedOrigins = ["http://sqs.test:9324"];
  node = await startGuardedNode(
    { auth: "off", allowedOrigins, trustedProxies: [] },
    "a node with edges",
  );
  sqs = new HttpCaller(node);
});
afterAll(() => node[Symbol.asyncDispose]());

describe("on a node with edges", () => testAuthorization("a node with edges"));

/** This row calls a hook of the in-memory response. src/edge/message-calls.slow.test.ts covers it for edges. */
const NEEDS_HOOK = "the client disconnects before the response is written";
const ROWS = BEHAVIOURS.filter(({ behaviour }) => behaviour !== NEEDS_HOOK);

test.each(ROWS.map((row) => [row.action, row.behaviour, row] as const))(
  "through edges, %s: %s",
  async (_action, _behaviour, row) => {
    const { QueueUrls: urls = [] } = await ok(sqs, "ListQueues", {});
    for (const QueueUrl of Array.isArray(urls) ? urls : []) {
      // A managed dead-letter queue is deleted together with its owner.
      if (ownerOfManagedQueue(basename(String(QueueUrl))) === undefined)
        await ok(sqs, "DeleteQueue", { QueueUrl });
    }
    await row.test(sqs);
    expect(node.lines.filter((line) => line.includes('"level":"error"'))).toEqual([]);
  },
);

// The remaining tests change the shared node for good, so their order matters.

let admin: TestKey;

test("securing a node applies to the open streams and the watches of its edges", async () => {
  await connect("createQueue", { queue: "open" })(node.url, undefined);
  const socket = await openStream(node.url, undefined);
  if (socket === undefined) throw new Error("the anonymous caller could not open a stream");
  const receive = { queue: "open", maxMessages: 1 };
  expect(await callOnStream(socket, "receive", receive)).toBe("allowed");
  admin = { id: "admin", secret: (await node.keys.secure("admin", "test")).secret };
  expect(await callOnStream(socket, "receive", receive)).toBe("unauthenticated");
  expect(await sqsJson("ListQueues", {})(node.url, undefined)).toBe("unauthenticated");
  socket.terminate();

  const { secret } = await node.keys.create("watcher", ["watch"], "test");
  const parts = watch("watchStatus", node.url, { id: "watcher", secret });
  expect((await parts.next()).value).toBe("allowed");
  await node.keys.rotate("watcher", 0);
  expect((await parts.next()).value).toBe("unauthenticated");
});

test("a node that needs the memory of its edges lets their calls finish, and then serves its clients itself", async () => {
  const receive = { queue: "open", maxMessages: 1, waitMs: 20_000 };
  const poll = connect("receive", receive)(node.url, admin);
  await expect.poll(() => node.cluster.node.waiting).toBe(1);
  const rss = vi.spyOn(process.memoryUsage, "rss").mockReturnValue(Number.POSITIVE_INFINITY);
  onTestFinished(() => rss.mockRestore());
  const logged = (event: string): readonly string[] =>
    node.lines.filter((line) => line.includes(`"${event}"`));
  await expect.poll(() => logged("edges.stopped")).toHaveLength(1);
  const send = sqsJson("SendMessage", { QueueUrl: "open", MessageBody: "x" });
  // The first attempt may use an idle connection that an edge is closing.
  await expect.poll(() => send(node.url, admin)).toBe("allowed");
  expect(await poll).toBe("allowed");
  const pids = logged("edge.started").map((line) => Number(JSON.parse(line).pid));
  expect(pids).toHaveLength(2);
  for (const pid of pids)
    await vi.waitFor(() => expect(() => process.kill(pid, 0)).toThrow("ESRCH"), 60_000);
  expect(await send(node.url, admin)).toBe("allowed");
  expect(logged("edge.failed")).toEqual([]);
});
