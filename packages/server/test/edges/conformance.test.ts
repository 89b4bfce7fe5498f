/**
 * Runs the rows of the SQS conformance table over HTTP through edge processes. The engine runs in this process on
 * simulated time, which the rows advance. The edges have the real clock.
 */
import { request as httpRequest, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { PlainHandler, PlainRequest, PlainResponse } from "../../src/http/exchange.ts";
import { type GuardedNode, startGuardedNode } from "../auth/guarded-node.ts";
import { ok } from "../sqs/conformance/behaviour.ts";
import { BEHAVIOURS } from "../sqs/conformance/index.ts";
import { SqsCaller } from "../sqs/sqs-caller.ts";
import { until } from "../until.ts";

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
        await until(() => cluster.node.waiting === this.#inFlight);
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

/** This row calls a hook of the in-memory response. src/edge/message-calls.test.ts covers it for edges. */
const NEEDS_HOOK = "the client disconnects before the response is written";
const ROWS = BEHAVIOURS.filter(({ behaviour }) => behaviour !== NEEDS_HOOK);

test.each(ROWS.map((row) => [row.action, row.behaviour, row] as const))(
  "through edges, %s: %s",
  async (_action, _behaviour, row) => {
    const { QueueUrls: urls = [] } = await ok(sqs, "ListQueues", {});
    for (const QueueUrl of Array.isArray(urls) ? urls : [])
      await ok(sqs, "DeleteQueue", { QueueUrl });
    await row.test(sqs);
    expect(node.lines.filter((line) => line.includes('"level":"error"'))).toEqual([]);
  },
);
