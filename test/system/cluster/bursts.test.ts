/**
 * Tests that real nodes store a burst from callers that never retry. The node that receives the burst is paused in its
 * middle, so that the sends wait for over a second however fast the machine is.
 */
import { once } from "node:events";
import { Agent, request } from "node:http";
import { connect } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import { describe, expect, onTestFinished, test } from "vitest";
import { edgesOf } from "../edges/edge-processes.ts";
import { STABLE_LEADERS } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";

/** Each burst needs several event-loop iterations, but little enough CPU time for a busy machine. */
const BURSTS = { sqs: 400, sns: 400, native: 160 };
const PAUSE_MS = 1_200;
const HTTP2_SESSIONS = 4;
const JSON_TYPE = { "content-type": "application/json" };

interface Post {
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** Makes a request, and resolves to the status of its response. */
type Poster = (post: Post) => Promise<number | undefined>;

const HEALTH_CHECK: Post = { path: "/healthz", headers: {}, body: "" };

/** Each request sends one message to the queue `name`, or to the topic of that name. */
const REQUESTS = {
  sqs: (name) => ({
    path: "/",
    headers: {
      "content-type": "application/x-amz-json-1.0",
      "x-amz-target": "AmazonSQS.SendMessage",
    },
    body: JSON.stringify({ QueueUrl: `/000000000000/${name}`, MessageBody: "x" }),
  }),
  sns: (name) => ({
    path: "/",
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: `Action=Publish&Message=x&TopicArn=arn:aws:sns:us-east-1:000000000000:${name}-topic`,
  }),
  native: (name) => ({
    path: "/kqueuey.v1.QueueService/Send",
    headers: JSON_TYPE,
    body: JSON.stringify({ queue: name, messages: [{ text: "x" }] }),
  }),
} satisfies Record<string, (name: string) => Post>;

describe.each([0, 1])("a follower with %i edges", (edges) => {
  const sharedCluster = shareCluster({ flags: ["--edges", String(edges), ...STABLE_LEADERS] });

  test.each([
    { api: "sqs", protocol: "HTTP/1.1", open: openHttp1 },
    { api: "sns", protocol: "HTTP/1.1", open: openHttp1 },
    { api: "native", protocol: "HTTP/1.1", open: openHttp1 },
    { api: "native", protocol: "HTTP/2", open: openHttp2 },
  ] as const)("a burst of $api sends over $protocol is stored", async ({ api, open }) => {
    const cluster = await sharedCluster();
    const burst = BURSTS[api];
    const name = `${api}-${open.name}`;
    const client = createClient({ endpoints: cluster.endpoints });
    onTestFinished(() => client.close());
    await client.createQueue(name);
    await client.createTopic(`${name}-topic`);
    await client.topic(`${name}-topic`).subscribe(name);
    const follower = cluster.otherThan(await cluster.leader({ queue: name }));
    const [pid = cluster.program(follower).pid] = await edgesOf(cluster, follower, edges);
    const post = open(cluster.url(follower));
    // A node accepts connections gradually, which would spread the burst.
    await Promise.all(Array.from({ length: burst }, () => post(HEALTH_CHECK)));

    const sends = Array.from({ length: burst }, () => post(REQUESTS[api](name)));
    await sends[burst / 10];
    process.kill(pid, "SIGSTOP");
    await sleep(PAUSE_MS);
    process.kill(pid, "SIGCONT");

    expect(new Set(await Promise.all(sends))).toEqual(new Set([200]));
    // The copies of a confirmed publish may still be in transit.
    await until(async () => (await client.describeQueue(name)).available === burst, {
      what: "all messages to be in the queue",
    });
  });
});

function openHttp1(url: string): Poster {
  const agent = new Agent({ keepAlive: true, maxFreeSockets: Number.POSITIVE_INFINITY });
  onTestFinished(() => agent.destroy());
  return ({ path, headers, body }) =>
    new Promise((resolve, reject) => {
      const options = { method: body === "" ? "GET" : "POST", agent, headers };
      request(url + path, options, (response) =>
        response.resume().on("end", () => resolve(response.statusCode)),
      )
        .on("error", reject)
        .end(body);
    });
}

function openHttp2(url: string): Poster {
  const sessions = Array.from({ length: HTTP2_SESSIONS }, () => connect(url));
  onTestFinished(() => {
    for (const session of sessions) session.destroy();
  });
  let requests = 0;
  return async ({ path, headers, body }) => {
    const session = sessions[requests++ % HTTP2_SESSIONS];
    if (session === undefined) throw new Error("no HTTP/2 session is open");
    const method = body === "" ? "GET" : "POST";
    const stream = session.request({ ":method": method, ":path": path, ...headers });
    if (body !== "") stream.end(body);
    let status: number | undefined;
    stream.on("response", (response) => {
      status = response[":status"];
    });
    await once(stream.resume(), "close");
    return status;
  };
}
