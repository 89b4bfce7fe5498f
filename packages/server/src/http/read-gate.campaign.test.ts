/** Tests the read gate on real sockets, in a process whose event loop the test keeps busy. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { Agent } from "node:http";
import { connect, createServer, Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { SQS } from "@aws-sdk/client-sqs";
import { expect, onTestFinished, test, vi } from "vitest";
import { listenerDefaults } from "../../test/default-deps.ts";
import { until } from "../../test/until.ts";
import { loadConfig } from "../config/load.ts";
import { createLogger } from "../observe/log.ts";
import { startServer } from "../server.ts";
import type { PlainHandler } from "./exchange.ts";
import { createListener } from "./listener.ts";
import { ReadGate, UNANSWERED_SENDS_MAX } from "./read-gate.ts";
import { exactPath } from "./router.ts";

const get = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`;

/** Makes the iterations slow until `isDone`, and then leaves the event loop no idle time for the rest of the test. */
async function overloadUntil(isDone: () => boolean): Promise<void> {
  let isFinished = false;
  onTestFinished(() => {
    isFinished = true;
  });
  const block = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  await until(() => block(300) && (isDone() || isFinished));
  void until(() => block(5) && isFinished);
}

/** Returns a function that lists the open connections on which sends have been answered, as the server sees them. */
function watchSenders(): () => Socket[] {
  const spy = vi.spyOn(ReadGate.prototype, "onAnswered");
  onTestFinished(() => spy.mockRestore());
  return () =>
    spy.mock.calls.flatMap(([socket]) =>
      socket instanceof Socket && !socket.destroyed ? [socket] : [],
    );
}

function open(port: number): Socket {
  const socket = connect(port, "127.0.0.1").on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  return socket;
}

/** Starts a listener with the maximum of unanswered sends, and with an idle connection that has made a send. */
async function startListener(isAdopting: boolean) {
  const senders = watchSenders();
  let held = 0;
  const send: PlainHandler = {
    kindOf: () => "send",
    async handle({ query }) {
      if (query === "hold") await new Promise(() => (held += 1));
      return { status: 200, headers: {}, body: "sent" };
    },
  };
  const listener = createListener(
    { ...listenerDefaults(), host: "127.0.0.1", port: 0 },
    { requests: [exactPath("/", send)], upgrades: [] },
  );
  const server = createServer({ pauseOnConnect: true }, (socket) => listener.adopt(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => listener.stop(0).finally(() => server.close()));
  const { port } = isAdopting ? Object(server.address()) : await listener.listen();
  const client = open(port);
  client.write(get("/"));
  await once(client, "data");
  open(port).write(get("/?hold").repeat(UNANSWERED_SENDS_MAX));
  await until(() => held === UNANSWERED_SENDS_MAX);
  return { client, listener, port, served: senders()[0] };
}

test.each([
  ["a node", false],
  ["an edge", true],
])(
  "the overloaded listener of %s does not read a paused connection, but serves it when it stops",
  async (_process, isAdopting) => {
    const { client, listener, port, served } = await startListener(isAdopting);
    await overloadUntil(() => served?.isPaused() === true);
    const bytesRead = served?.bytesRead;
    client.write(get("/"));
    expect(await (await fetch(`http://127.0.0.1:${port}/`)).text()).toBe("sent");
    expect(served?.bytesRead).toBe(bytesRead);
    void listener.stop(60_000);
    expect(await text(client)).toMatch(/200 OK.*sent$/s);
  },
);

async function startNode(): Promise<string> {
  const storageDirectory = mkdtempSync(join(tmpdir(), "kqueuey-gate-"));
  const flags = { storageDirectory, clientListen: "127.0.0.1:0", peerListen: "127.0.0.1:0" };
  const { config } = loadConfig({ flags, env: {}, readFile: () => "" });
  const write = (): void => undefined;
  const logger = createLogger({ level: "error", format: "json", fields: {}, write });
  const server = await startServer({ config, logger });
  onTestFinished(() => server.stop().finally(() => rmSync(storageDirectory, { recursive: true })));
  return server.clientUrl;
}

test("a consumer that shares the senders' connection pool deletes its message within the lease", async () => {
  const endpoint = await startNode();
  const senders = watchSenders();
  const newClient = (): SQS => {
    const client = new SQS({
      endpoint,
      region: "us-east-1",
      credentials: { accessKeyId: "test", secretAccessKey: "test" },
      requestHandler: { httpAgent: new Agent({ keepAlive: true, maxSockets: 1 }) },
    });
    onTestFinished(() => client.destroy());
    return client;
  };
  // The two clients stand for two connections of one pool, of which `sqs` has carried only sends so far.
  const [sqs, other] = [newClient(), newClient()];
  const { QueueUrl } = await other.createQueue({ QueueName: "jobs" });
  // A native send counts as unanswered while its body is incomplete.
  const head = `POST /kqueuey.v1.QueueService/Send HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n`;
  const onSend = vi.spyOn(ReadGate.prototype, "onSend");
  onTestFinished(() => onSend.mockRestore());
  const port = Number(new URL(endpoint).port);
  for (let left = UNANSWERED_SENDS_MAX; left > 0; left--) open(port).write(head);
  await until(() => onSend.mock.calls.length === UNANSWERED_SENDS_MAX);

  await sqs.sendMessage({ QueueUrl, MessageBody: "job" });
  const { Messages = [] } = await other.receiveMessage({ QueueUrl });
  await sqs.sendMessage({ QueueUrl, MessageBody: "later", DelaySeconds: 900 });
  await overloadUntil(() => senders().at(-1)?.isPaused() === true);
  // Unlike a deletion, an extension fails if the lease has expired.
  const lease = { QueueUrl, ReceiptHandle: Messages[0]?.ReceiptHandle };
  const extended = await sqs.changeMessageVisibility({ ...lease, VisibilityTimeout: 30 });
  expect(extended.$metadata.attempts).toBe(1);
  await sqs.deleteMessage(lease);

  const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ["All"] });
  expect(Attributes).toMatchObject({
    ApproximateNumberOfMessages: "0",
    ApproximateNumberOfMessagesNotVisible: "0",
  });
  expect(senders()).toHaveLength(2);
}, 60_000);
