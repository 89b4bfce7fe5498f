/**
 * Sends resource-exhausting requests to the SQS API. Each must be rejected or disconnected while the node keeps
 * serving.
 */
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { callSqs } from "./raw-request.ts";

const MIB = 1_048_576;
/** The maximum growth of the node's resident memory during these requests. */
const GROWTH_BYTES_MAX = 700 * MIB;

const JSON_TYPE = "application/x-amz-json-1.0";
const FORM_TYPE = "application/x-www-form-urlencoded";

const shared = shareCluster({ nodes: 1 });

async function startNode(): Promise<Cluster> {
  const cluster = await shared();
  await callSqs(cluster.url(1), "CreateQueue", { QueueName: "q" });
  return cluster;
}

/** Returns the resident memory of the node's process, or undefined if /proc is unavailable. */
function residentBytes(cluster: Cluster): number | undefined {
  try {
    const status = readFileSync(`/proc/${cluster.program(1).pid}/status`, "utf8");
    return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1]) * 1_024;
  } catch {
    return undefined;
  }
}

async function post(cluster: Cluster, type: string, body: string): Promise<[number, string]> {
  const response = await fetch(`${cluster.url(1)}/`, {
    method: "POST",
    headers: {
      "Content-Type": type,
      ...(type === FORM_TYPE ? {} : { "X-Amz-Target": "AmazonSQS.SendMessage" }),
    },
    body,
  });
  return [response.status, await response.text()];
}

async function expectHealthy(cluster: Cluster): Promise<void> {
  const sent = await callSqs(cluster.url(1), "SendMessage", {
    QueueUrl: "q",
    MessageBody: "probe",
  });
  expect(sent.status).toBe(200);
}

/** Opens a connection, writes `text` and leaves the connection open. */
function openAndWrite(cluster: Cluster, text: string): Promise<Socket> {
  const { host, clientPort } = cluster.node(1);
  return new Promise((resolve) => {
    const socket = connect(clientPort, host, () => {
      socket.write(text);
      resolve(socket);
    });
    socket.on("error", () => undefined);
    onTestFinished(() => {
      socket.destroy();
    });
  });
}

/** Returns everything that the node sends until it closes the connection. */
function readUntilClose(socket: Socket): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    socket.on("data", (chunk) => {
      text += chunk.toString();
    });
    socket.on("close", () => resolve(text));
  });
}

/** Bodies that are expensive to parse, each with a name and a content type. */
const BOMBS: readonly (readonly [string, string, string])[] = [
  ["nested lists", JSON_TYPE, `{"QueueUrl":${"[".repeat(4 * MIB)}`],
  ["nested objects", JSON_TYPE, '{"a":'.repeat(MIB)],
  ["empty objects", JSON_TYPE, `{"Entries":[${"{},".repeat(2 * MIB)}{}]}`],
  ["many members", JSON_TYPE, `{${Array.from({ length: 400_000 }, (_, at) => `"k${at}":0`)}}`],
  ["many parameters", FORM_TYPE, `Action=SendMessage${"&a".repeat(3 * MIB)}`],
  ["a deep parameter", FORM_TYPE, `Action=SendMessage&${"a.".repeat(3 * MIB)}=1`],
  ["XML entities", "text/xml", `<!DOCTYPE a [<!ENTITY b "${"c".repeat(MIB)}">]><a>&b;&b;</a>`],
];

describe("expensive request bodies", () => {
  test("many concurrent parser bombs are rejected with bounded memory", async () => {
    const cluster = await startNode();
    const before = residentBytes(cluster);
    for (const [what, type, body] of BOMBS) {
      const replies = await Promise.all(
        Array.from({ length: 24 }, () => post(cluster, type, body)),
      );
      for (const [status, text] of replies) {
        expect([what, [400, 503].includes(status), text.length < 8_192]).toEqual([
          what,
          true,
          true,
        ]);
      }
      await expectHealthy(cluster);
      const after = residentBytes(cluster);
      if (before === undefined || after === undefined) continue;
      expect([what, after - before < GROWTH_BYTES_MAX]).toEqual([what, true]);
    }
  });

  test("an oversized body is rejected with the error of its protocol", async () => {
    const cluster = await startNode();
    const [status, text] = await post(cluster, JSON_TYPE, " ".repeat(8 * MIB + 1));
    expect([status, JSON.parse(text)]).toMatchObject([
      400,
      { __type: "com.amazon.coral.service#RequestEntityTooLargeException" },
    ]);
    const [formStatus, xml] = await post(cluster, FORM_TYPE, "a".repeat(8 * MIB + 1));
    expect([formStatus, xml]).toEqual([
      413,
      expect.stringContaining("<Code>RequestEntityTooLarge</Code>"),
    ]);
    await expectHealthy(cluster);
  });
});

describe("oversized headers", () => {
  test("an oversized header, header count or URL gets a 4xx response or a closed connection", async () => {
    const cluster = await startNode();
    for (const head of [
      `POST / HTTP/1.1\r\nHost: a\r\nX-Long: ${"a".repeat(100_000)}\r\n\r\n`,
      `POST / HTTP/1.1\r\nHost: a\r\n${"X-Many: a\r\n".repeat(20_000)}\r\n`,
      `POST /${"a".repeat(100_000)} HTTP/1.1\r\nHost: a\r\n\r\n`,
    ]) {
      expect(await readUntilClose(await openAndWrite(cluster, head))).toMatch(
        /^(HTTP\/1\.1 4\d\d |$)/,
      );
      await expectHealthy(cluster);
    }
  });
});

describe("incomplete requests", () => {
  const head = `POST / HTTP/1.1\r\nHost: a\r\nContent-Type: ${JSON_TYPE}\r\n`;

  test("hundreds of incomplete requests block no other client, and an aborted one stores nothing", async () => {
    const cluster = await startNode();
    const target = "X-Amz-Target: AmazonSQS.SendMessage\r\n";
    await callSqs(cluster.url(1), "CreateQueue", { QueueName: "partial" });
    const body = JSON.stringify({ QueueUrl: "partial", MessageBody: "partial" });
    const sockets = await Promise.all(
      Array.from({ length: 300 }, (_, at) =>
        openAndWrite(
          cluster,
          at % 2 === 0
            ? `POST / HTTP/1.1\r\nHos`
            : `${head}${target}Content-Length: ${body.length}\r\n\r\n${body.slice(0, -1)}`,
        ),
      ),
    );
    const sent = { QueueUrl: "partial", MessageBody: "complete" };
    expect((await callSqs(cluster.url(1), "SendMessage", sent)).status).toBe(200);
    for (const socket of sockets) socket.destroy();
    await until(
      async () => {
        const counts = await callSqs(cluster.url(1), "GetQueueAttributes", {
          QueueUrl: "partial",
          AttributeNames: ["ApproximateNumberOfMessages"],
        });
        const attributes = Object(counts.output["Attributes"]);
        return attributes.ApproximateNumberOfMessages === "1";
      },
      { what: "only the complete message to be in the queue" },
    );
  });

  test("a connection whose headers never complete is closed after a timeout", async () => {
    const cluster = await startNode();
    const response = await readUntilClose(
      await openAndWrite(cluster, "POST / HTTP/1.1\r\nHost: a\r\n"),
    );
    expect(response).toMatch(/^(HTTP\/1\.1 408 |$)/);
  });
});
