/** Tests whom a node serves at its connection limit, and what it tells the others. */
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { createCluster } from "../harness/cluster.ts";
import { run } from "../harness/commands.ts";
import { httpRequest } from "../harness/http-request.ts";

const SERVICE = "/kqueuey.v1.QueueService";
const REASON = expect.stringContaining("limit of 1 connections");

test.for([
  { edges: 0, tls: false },
  { edges: 0, tls: true },
  { edges: 1, tls: false },
  { edges: 1, tls: true },
])(
  "a full node serves probes, operators and lease holders, and tells others why not (edges: $edges, TLS: $tls)",
  async ({ edges, tls }, { signal }) => {
    const certificates = mkdtempSync(join(tmpdir(), "kqueuey-limit-"));
    onTestFinished(() => rmSync(certificates, { recursive: true }));
    if (tls) await run(["certs", "--out", certificates, "1=127.0.0.1"]);
    const caFile = join(certificates, "ca.crt");
    const ca = tls ? readFileSync(caFile) : undefined;
    const flags = ["--edges", `${edges}`, "--connections-max", "1"];
    const cluster = await createCluster({ nodes: 1, flags, ...(tls && { certificates }) });
    onTestFinished(() => cluster.stop());
    cluster.startAll();
    await cluster.leader();
    const url = cluster.url(1);
    const post = (path: string, body: object, more = {}) => {
      const headers = { "content-type": "application/json", connection: "close", ...more };
      return httpRequest(url + path, {
        method: "POST",
        headers,
        body: JSON.stringify(body),
        ca,
        signal,
      });
    };
    const sqs = (action: string, body: object) =>
      post(
        "/",
        { QueueUrl: "q", ...body },
        {
          "content-type": "application/x-amz-json-1.0",
          "x-amz-target": `AmazonSQS.${action}`,
        },
      );
    const newQueue = (onWaiting: (reason: Error) => void = () => undefined) => {
      const client = createClient({
        endpoints: [url],
        onWaiting,
        ...(ca && { tls: { ca: `${ca}` } }),
      });
      onTestFinished(() => client.close());
      return client.queue("q");
    };
    // This request closes the harness's connection, and a producer then takes the only place.
    await post(`${SERVICE}/CreateQueue`, { queue: "q" }).then(({ status, text }) =>
      expect(status, text).toBe(200),
    );
    const producer = newQueue();
    await producer.send("job");

    const refusal = await new Promise((resolve) => void newQueue(resolve).send("x").catch(resolve));
    expect(refusal).toMatchObject({ code: "UNAVAILABLE", message: REASON });
    expect(await post(`${SERVICE}/Send`, {})).toEqual({ status: 503, text: REASON });
    expect(await sqs("SendMessage", { MessageBody: "x" })).toEqual({ status: 503, text: REASON });
    const session = connect(url, { ca });
    const grpc = {
      ":method": "POST",
      ":path": `${SERVICE}/Send`,
      "content-type": "application/grpc",
    };
    const [[headers]] = await Promise.all([
      once(session.request(grpc).end().resume(), "response"),
      once(session, "close"),
    ]);
    expect(headers).toMatchObject({ "grpc-status": "14", "grpc-message": REASON });

    for (const path of ["/healthz", "/readyz", "/metrics"]) {
      expect((await httpRequest(url + path, { ca, signal })).status, path).toBe(200);
    }
    await run(["queue", "list", "--endpoint", url, ...(tls ? ["--ca-file", caFile] : [])]);

    const [message] = await producer.receive({ visibilityTimeoutMs: 600_000 });
    const receiptHandle = message?.receiptHandle ?? "";
    const entries = [{ receiptHandle, visibilityTimeoutMs: 600_000 }];
    expect(await post(`${SERVICE}/Extend`, { queue: "q", entries })).toMatchObject({ status: 200 });
    const renewal = { ReceiptHandle: receiptHandle, VisibilityTimeout: 600 };
    expect(await sqs("ChangeMessageVisibility", renewal)).toMatchObject({ status: 200 });
    expect(await newQueue().tombstone([receiptHandle])).toEqual([{ outcome: "effective" }]);
  },
);
