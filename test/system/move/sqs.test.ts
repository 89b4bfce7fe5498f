/** Moves messages between KQueuey and moto, an independent SQS server, and kills the mover at its worst moments. */
import { once } from "node:events";
import { createServer, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Message, SQS } from "@aws-sdk/client-sqs";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, type TestContext, test } from "vitest";
import { run } from "../harness/commands.ts";
import { shareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";
import { startProgram } from "../sdk/scenario.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";

const ENV = {
  AWS_ACCESS_KEY_ID: "fake",
  AWS_SECRET_ACCESS_KEY: "fake",
  AWS_REGION: "us-east-1",
  AWS_EC2_METADATA_DISABLED: "true",
};
const GROUPS = ["a", "b", "c"];
const BODIES = Array.from({ length: 36 }, (_, at) => `${GROUPS[at % GROUPS.length]}${at}`);
const ATTRIBUTES = {
  size: { DataType: "Number", StringValue: "3" },
  raw: { DataType: "Binary", BinaryValue: Uint8Array.of(0, 255) },
};
const TRACE_HEADER = "Root=1-5759e988-bd862e3fe1be46a994272793";

const sharedCluster = shareCluster({ nodes: 1 });

test("a FIFO queue moves from SQS and back, complete and in order, while the mover is killed twice", async ({
  skip,
}) => {
  const { sqs, client, QueueUrl, proxy, move } = await setUp(skip, "orders.fifo");
  for (const MessageBody of BODIES) {
    await sqs.sendMessage({
      QueueUrl,
      MessageBody,
      MessageGroupId: MessageBody.slice(0, 1),
      MessageDeduplicationId: MessageBody,
      MessageAttributes: ATTRIBUTES,
      MessageSystemAttributes: {
        AWSTraceHeader: { DataType: "String", StringValue: TRACE_HEADER },
      },
    });
  }
  const stored = async () =>
    (await client.peekMessages("orders.fifo", { state: "all", limit: 100 })).messages.map(
      ({ text }) => text,
    );

  // KQueuey has stored the second batch, and SQS still has it.
  await proxy.kill(move(proxy.url, "orders.fifo"), "DeleteMessageBatch request", 2);
  // Without --follow, the move would wait a minute to confirm that SQS is empty.
  const inward = move(proxy.url, "orders.fifo", "--follow");
  await until(() => isEmpty(sqs, QueueUrl), { what: "an empty source", timeoutMs: 90_000 });
  inward.signal("SIGINT");
  expect((await inward.ended()).code, inward.output).toBe(0);
  expect(inward.stdout).toContain("as duplicates");
  expect(byGroup(await stored())).toEqual(byGroup(BODIES));

  // SQS has stored a part of a batch, and KQueuey still has all of it.
  await proxy.kill(move("orders.fifo", proxy.url), "SendMessageBatch response", 6);
  expect(await client.queue("orders.fifo").receive({ waitMs: 0 })).toEqual([]);
  const outward = move("orders.fifo", proxy.url);
  expect((await outward.ended()).code, outward.output).toBe(0);
  expect(await stored()).toEqual([]);

  const returned = await drain(sqs, QueueUrl);
  expect(byGroup(returned.map(({ Body }) => Body))).toEqual(byGroup(BODIES));
  for (const { Body = "", Attributes, MessageAttributes } of returned) {
    expect(MessageAttributes).toMatchObject(ATTRIBUTES);
    expect(Attributes?.MessageGroupId).toBe(Body.slice(0, 1));
  }
  // moto ignores the trace headers of a batch, so only the requests show them.
  expect(proxy.requests.join("")).toContain(TRACE_HEADER);
});

test("a standard SQS queue gets short delays, and a long one prevents the move", async ({
  skip,
}) => {
  const { sqs, client, QueueUrl, move } = await setUp(skip, "mail");
  await client.queue("mail").sendBatch(["now", { body: "soon", delayMs: 900_000 }]);
  const { messageId } = await client.queue("mail").send({ body: "late", delayMs: 86_400_000 });
  const refused = move("mail", QueueUrl);
  expect((await refused.ended()).code).toBe(2);
  expect(refused.output).toContain(`nothing was moved, because message ${messageId} has a delay`);

  await client.queue("mail").cancel(messageId);
  const mover = move("mail", QueueUrl);
  expect((await mover.ended()).code, mover.output).toBe(0);
  const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ["All"] });
  expect(Attributes).toMatchObject({
    ApproximateNumberOfMessages: "1",
    ApproximateNumberOfMessagesDelayed: "1",
  });
});

test("a queue is not moved to its own SQS URL", async () => {
  const node = (await sharedCluster()).url(1);
  await run(["queue", "create", "own", "--endpoint", node]);
  const env = { AWS_PROFILE: "", ...ENV };
  const mover = new Program(["move", "own", `${node}/000000000000/own`, "--endpoint", node], {
    env,
  });
  await mover.ended();
  expect(mover.output).toContain("the source and the target are the same");
});

test("a move from the SQS URL of a KQueuey queue is refused, and the advised source keeps the job's options", async () => {
  const node = (await sharedCluster()).url(1);
  await using client = createClient({ endpoints: [node] });
  for (const name of ["source", "target"]) await client.createQueue(name);
  await client.queue("source").send({ body: "job", priority: "high", slot: "doc-7" });
  const args = ["move", `${node}/000000000000/source`, "target", "--endpoint", node];
  const refused = new Program(args, { env: { AWS_PROFILE: "", ...ENV } });
  onTestFinished(() => refused.kill());
  expect((await refused.ended()).code).toBe(2);
  expect(refused.output).toContain(`name the source as source with --endpoint ${node}`);
  expect((await client.peekMessages("source")).messages).toMatchObject([{ attempts: 0 }]);

  await run(["move", "source", "target", "--endpoint", node]);
  expect((await client.peekMessages("target")).messages).toMatchObject([
    { job: { priority: "high", slot: "doc-7" } },
  ]);
});

/** Starts moto, and creates the queue on both sides. */
async function setUp(skip: TestContext["skip"], queue: string) {
  const python = join(requireTool(TOOLS.moto, skip), "bin", "python");
  const node = (await sharedCluster()).url(1);
  const [port = 0, proxyPort = 0] = await freePorts(2);
  const moto = startProgram([python, "-m", "moto.server", "-H", "127.0.0.1", "-p", `${port}`], {
    cwd: tmpdir(),
    env: ENV,
  });
  await until(() => moto.output.includes("Running on"), {
    what: "moto to start",
    timeoutMs: 90_000,
  });
  const credentials = { accessKeyId: "fake", secretAccessKey: "fake" };
  const sqs = new SQS({ endpoint: `http://127.0.0.1:${port}`, region: "us-east-1", credentials });
  const client = createClient({ endpoints: [node] });
  onTestFinished(() => sqs.destroy());
  onTestFinished(() => client.close());
  await client.createQueue(queue);
  const Attributes = {
    VisibilityTimeout: "3",
    ...(queue.endsWith(".fifo") && { FifoQueue: "true" }),
  };
  const created = await sqs.createQueue({ QueueName: queue, Attributes });
  const QueueUrl = `http://127.0.0.1:${port}${new URL(created.QueueUrl ?? "").pathname}`;
  const move = (from: string, to: string, ...flags: string[]): Program => {
    // An inherited profile would take precedence over the fake credentials.
    const env = { AWS_PROFILE: "", ...ENV };
    const mover = new Program(["move", from, to, "--endpoint", node, ...flags], { env });
    onTestFinished(async () => void (await mover.kill()));
    return mover;
  };
  return { sqs, client, QueueUrl, move, proxy: await startProxy(new URL(QueueUrl), proxyPort) };
}

/** Starts a proxy for a queue, which can kill a mover instead of passing on a request or a response. */
async function startProxy(queue: URL, port: number) {
  let intercepts = (_event: string): boolean => false;
  const requests: Buffer[] = [];
  const server = createServer((incoming, outgoing) => {
    const { method, headers } = incoming;
    const action = String(headers["x-amz-target"]).split(".")[1];
    if (intercepts(`${action} request`)) return;
    const forwarded = request(queue.origin, { method, headers, agent: false }, (response) => {
      if (intercepts(`${action} response`)) response.resume();
      else response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers));
    });
    incoming.on("data", (chunk: Buffer) => requests.push(chunk));
    incoming.pipe(forwarded).on("error", () => outgoing.destroy());
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const kill = async (mover: Program, atEvent: string, occurrence: number): Promise<void> => {
    let seen = 0;
    intercepts = (event) => {
      const isDue = event === atEvent && ++seen === occurrence;
      if (isDue) mover.signal("SIGKILL");
      return isDue;
    };
    expect((await mover.ended()).signal, mover.output).toBe("SIGKILL");
  };
  return { url: `http://127.0.0.1:${port}${queue.pathname}`, kill, requests };
}

/** The counts of moto do not lag. */
async function isEmpty(sqs: SQS, QueueUrl: string): Promise<boolean> {
  const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ["All"] });
  return (
    Attributes?.ApproximateNumberOfMessages === "0" &&
    Attributes.ApproximateNumberOfMessagesNotVisible === "0"
  );
}

async function drain(sqs: SQS, QueueUrl: string): Promise<Message[]> {
  const all: Message[] = [];
  for (;;) {
    const { Messages = [] } = await sqs.receiveMessage({
      QueueUrl,
      MaxNumberOfMessages: 10,
      VisibilityTimeout: 600,
      MessageAttributeNames: ["All"],
      MessageSystemAttributeNames: ["All"],
    });
    if (Messages.length === 0) return all;
    all.push(...Messages);
    const Entries = Messages.map(({ ReceiptHandle }, at) => ({ Id: `${at}`, ReceiptHandle }));
    await sqs.deleteMessageBatch({ QueueUrl, Entries });
  }
}

function byGroup(bodies: readonly (string | undefined)[]): unknown[][] {
  return GROUPS.map((group) => bodies.filter((body) => body?.startsWith(group)));
}
