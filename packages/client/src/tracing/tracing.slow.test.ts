/** Tests the OpenTelemetry spans of sends and handlers, and the propagation of their context. */

import * as openTelemetry from "@opentelemetry/api";
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  type ReadableSpan,
  SimpleSpanProcessor,
} from "@opentelemetry/sdk-trace-node";
import { afterAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { batchHandler, Postpone } from "../index.ts";
import { startTestCluster } from "../testing/index.ts";

const exporter = new InMemorySpanExporter();
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
provider.register();
afterAll(async () => {
  await provider.shutdown();
  openTelemetry.trace.disable();
  openTelemetry.context.disable();
  openTelemetry.propagation.disable();
});
beforeEach(() => exporter.reset());

function spansCalled(name: string): ReadableSpan[] {
  return exporter.getFinishedSpans().filter((span) => span.name === name);
}

test("the handler of each subscribed queue continues the publisher's trace", async () => {
  await using kq = await startTestCluster();
  const client = kq.client({ openTelemetry });
  for (const name of ["billing", "mail"]) {
    await client.createQueue(name);
    await client.topic("orders").subscribe(name);
    client.queue(name).work(() => {});
  }
  await client.topic("orders").publish({ data: 7 });
  const handlers = () => [...spansCalled("process billing"), ...spansCalled("process mail")];
  await kq.until(() => handlers().length === 2);
  const published = spansCalled("send orders").map((span) => span.spanContext().spanId);
  for (const span of handlers()) expect([span.parentSpanContext?.spanId]).toEqual(published);
});

test("a handler's span continues the sender's trace and is the parent of the handler's own spans", async () => {
  const kq = await startTestCluster();
  const client = kq.client({ openTelemetry });
  await client.createQueue("orders");
  const orders = client.queue("orders");
  const tracer = openTelemetry.trace.getTracer("a shop");
  await tracer.startActiveSpan("checkout", async (span) => {
    await orders.send({ data: { id: 7 }, attributes: { kind: "new" } });
    span.end();
  });
  const seen: unknown[] = [];
  const worker = orders.work(
    async (message) => {
      seen.push(message.data, message.attributes["kind"]);
      tracer.startSpan("charge").end();
      if (message.attempt === 1) throw new Error("no money");
    },
    { onError: () => undefined },
  );
  await kq.until(() => worker.stats().completed === 1);
  await worker.stop();
  expect(seen).toEqual([{ id: 7 }, "new", { id: 7 }, "new"]);

  const [checkout] = spansCalled("checkout");
  const [sent] = spansCalled("send orders");
  const [failed, done] = spansCalled("process orders");
  const traceId = checkout?.spanContext().traceId;
  expect(sent?.parentSpanContext?.spanId).toBe(checkout?.spanContext().spanId);
  expect(failed?.parentSpanContext?.spanId).toBe(sent?.spanContext().spanId);
  expect(failed?.links.map(({ context }) => context.spanId)).toEqual([sent?.spanContext().spanId]);
  expect(failed?.attributes["error.type"]).toBe("Error");
  expect(failed?.status).toEqual({
    code: openTelemetry.SpanStatusCode.ERROR,
    message: "no money",
  });
  expect(done?.attributes).toMatchObject({
    "messaging.system": "kqueuey",
    "messaging.destination.name": "orders",
    "messaging.message.id": sent?.attributes["messaging.message.id"],
    "messaging.message.delivery_count": 2,
  });
  expect(spansCalled("charge").map((span) => span.spanContext().traceId)).toEqual([
    traceId,
    traceId,
  ]);
  await kq.stop();
});

test("sendBatch has one span, for an array and for an async iterable", async () => {
  const kq = await startTestCluster();
  const client = kq.client({ openTelemetry });
  await client.createQueue("orders");
  const orders = client.queue("orders");
  async function* later() {
    yield "c";
  }
  await orders.sendBatch(["a", { body: "b" }]);
  await orders.sendBatch(later());
  const messages = await orders.receive({ maxMessages: 10 });
  expect(messages.map(({ text }) => text)).toEqual(["a", "b", "c"]);
  const spans = spansCalled("send orders");
  expect(spans.map((span) => span.attributes["messaging.batch.message_count"])).toEqual([2, 1]);
  const [first, second] = spans.map((span) => span.spanContext().traceId);
  const traces = messages.map(({ attributes }) => String(attributes["traceparent"]).split("-")[1]);
  expect(traces).toEqual([first, first, second]);
  await kq.stop();
});

test("a message with ten attributes gets no trace headers, and an invalid message still fails normally", async () => {
  const kq = await startTestCluster();
  const client = kq.client({ openTelemetry });
  await client.createQueue("orders");
  const orders = client.queue("orders");
  const attributes = Object.fromEntries(Array.from({ length: 10 }, (_, at) => [`a${at}`, "x"]));
  await orders.send({ body: "full", attributes });
  const [full] = await orders.receive();
  expect(full?.attributes).toEqual(attributes);
  await expect(orders.send("")).rejects.toThrow("a message's body must not be empty");
  expect(spansCalled("send orders").at(-1)?.status.code).toBe(openTelemetry.SpanStatusCode.ERROR);
  await kq.stop();
});

test("a traced handler keeps its result, and its follow-up message continues its trace", async () => {
  const kq = await startTestCluster();
  onTestFinished(() => kq.stop());
  const client = kq.client({ openTelemetry });
  await Promise.all(["first", "second"].map((name) => client.createQueue(name)));
  client.queue("first").work((_, { send }) => {
    send("second", "next");
    return 7;
  });
  const second = client.queue("second").work(() => undefined);
  expect(await client.queue("first").call("start")).toMatchObject({ data: 7 });
  await kq.until(() => second.stats().completed === 1, "1m");
  const [parent] = spansCalled("process first");
  expect(spansCalled("process second").map((span) => span.parentSpanContext?.spanId)).toEqual([
    parent?.spanContext().spanId,
  ]);
});

test("a refused follow-up message fails the handler's span, and a postponement does not", async () => {
  const kq = await startTestCluster();
  onTestFinished(() => kq.stop());
  const client = kq.client({ openTelemetry });
  await client.createQueue("first");
  await client.queue("first").sendBatch(["postponed", "refused"]);
  const worker = client.queue("first").work(
    ({ text }, { send }) => {
      if (text === "postponed") throw new Postpone({ delayMs: 60_000 });
      send("missing", "next");
    },
    { onError: () => undefined },
  );
  await kq.until(() => worker.stats().failed === 1);
  const types = spansCalled("process first").map(({ attributes }) => attributes["error.type"]);
  expect(types).toEqual([undefined, "QUEUE_NOT_FOUND"]);
});

test("each call of a batch handler has a span with links to its senders", async () => {
  await using kq = await startTestCluster();
  const client = kq.client({ openTelemetry });
  await client.createQueue("orders");
  const orders = client.queue("orders");
  for (const body of ["good", "bad"]) await orders.send(body);
  const handler = batchHandler((messages) => {
    if (messages.some(({ text }) => text === "bad")) throw new Error("no money");
  });
  orders.work(handler, { onError: () => undefined });
  await kq.until(() => spansCalled("process orders").length >= 3);
  const [good, bad] = spansCalled("send orders").map((span) => span.spanContext().spanId);
  const calls = spansCalled("process orders").map(({ links, attributes }) => [
    links.map(({ context }) => context.spanId),
    attributes["error.type"],
  ]);
  expect(calls).toEqual([
    [[good, bad], "Error"],
    [[good], undefined],
    [[bad], "Error"],
  ]);
});

test.each(["a handler", "a batch handler", "complete"])(
  "one trace runs through an envelope, a redrive and the follow-up message of %s",
  async (consumer) => {
    await using kq = await startTestCluster();
    const client = kq.client({ openTelemetry });
    for (const name of ["first", "second"]) {
      await client.createQueue(name, { attributes: { attempts: 1 } });
      await client.topic(name).subscribe(name, { envelope: true });
    }
    for (const data of [1, 2]) await client.topic("first").publish({ data });
    const first = client.queue("first");
    const failing = first.work(() => Promise.reject(new Error("no money")), { onError() {} });
    await kq.until(() => failing.stats().failed === 2);
    await failing.stop();
    const { messages } = await client.peekMessages("first", { state: "dead" });
    for (const { id } of messages) expect(await first.redrive(id)).toBe("redriven");

    const topic = client.topic("second");
    if (consumer === "a handler") first.work((_, { send }) => send(topic, "next"));
    else if (consumer === "complete") {
      for (const message of await first.receive({ maxMessages: 2 }))
        await first.complete(message, { publish: [{ topic: "second", message: "next" }] });
    } else {
      first.work(
        batchHandler((jobs, batch) => {
          for (const job of jobs) batch.job(job).send(topic, "next");
        }),
      );
    }
    client.queue("second").work(() => {});
    await kq.until(() => spansCalled("process second").length === 2);
    const traces = (name: string) =>
      new Set(spansCalled(name).map((span) => span.spanContext().traceId));
    expect(traces("process second")).toEqual(traces("send first"));
    for (const { links } of spansCalled("process first")) expect(links).not.toEqual([]);
  },
);

test("a follow-up message belongs to a new trace that its handler has started", async () => {
  await using kq = await startTestCluster();
  const client = kq.client({ openTelemetry });
  for (const name of ["first", "second"]) await client.createQueue(name);
  client.queue("first").work((_, { send }) => {
    openTelemetry.trace.getTracer("a shop").startActiveSpan("own", { root: true }, (span) => {
      send("second", "next");
      span.end();
    });
  });
  await client.queue("first").call("start");
  const [next] = await client.queue("second").receive();
  expect(next?.attributes["traceparent"]).toContain(spansCalled("own")[0]?.spanContext().traceId);
});

test.each(["single", "batch"])("onError of a %s handler runs in the job's trace", async (kind) => {
  await using kq = await startTestCluster();
  const client = kq.client({ openTelemetry });
  await client.createQueue("orders");
  const orders = client.queue("orders");
  await orders.send("job");
  const traces: unknown[] = [];
  const onError = () => traces.push(openTelemetry.trace.getActiveSpan()?.spanContext().traceId);
  const fail = () => Promise.reject(new Error("broken"));
  orders.work(kind === "batch" ? batchHandler(fail) : fail, { onError });
  await kq.until(() => traces.length > 0);
  expect(traces[0]).toBe(spansCalled("send orders")[0]?.spanContext().traceId);
});
