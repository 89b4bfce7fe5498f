/** Tests that a handler or callback cannot break its worker or another job, whatever it does. */
import { AsyncLocalStorage } from "node:async_hooks";
import { afterEach, expect, test, vi } from "vitest";
import { noop } from "../async/noop.ts";
import { createClient } from "../client.ts";
import { createTestCluster, startTestCluster } from "../testing/index.ts";
import { DeadLetter } from "./dead-letters.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

async function start(messages: number, name = "jobs") {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.ensureQueue(name);
  const jobs = client.queue(name);
  const ids = Array.from({ length: messages }, (_, at) => `m${at}`);
  await jobs.sendBatch(
    name.endsWith(".fifo") ? ids.map((body) => ({ body, groupId: body, key: body })) : ids,
  );
  return { kq, client, jobs };
}

function captureWarnings(): string[] {
  const warnings: string[] = [];
  vi.spyOn(process, "emitWarning").mockImplementation((text) => void warnings.push(String(text)));
  return warnings;
}

test.each(["jobs", "jobs.fifo"])(
  "handlers that hang in every slot are abandoned, and their messages in %s are retried",
  async (name) => {
    const { kq, jobs } = await start(23, name);
    let started = 0;
    const lastErrors: string[] = [];
    const worker = jobs.work(
      ({ lastError }) => {
        if (lastError !== undefined) lastErrors.push(lastError);
        started += 1;
        return started <= 3 ? new Promise(noop) : undefined;
      },
      { concurrency: 3, handlerTimeoutMs: 500, onError: noop, stopTimeoutMs: 0 },
    );
    await kq.until(() => worker.stats().completed === 23, "10s");
    expect(lastErrors).toEqual(Array(3).fill(expect.stringContaining("timed out after 500 ms")));
    await kq.stop();
  },
);

test("a handler that hangs is eventually abandoned although slots are free", async () => {
  const { kq, jobs } = await start(1);
  let started = 0;
  const worker = jobs.work(() => (started++ === 0 ? new Promise(noop) : undefined), {
    handlerTimeoutMs: 500,
    onError: noop,
    stopTimeoutMs: 0,
  });
  await kq.advance("6m");
  expect(worker.stats()).toMatchObject({ completed: 1, failed: 1 });
  await kq.stop();
});

test("a worker with too many hung handlers holds no messages, reports it, and resumes when one ends", async () => {
  const { kq, client, jobs } = await start(30);
  const ends: (() => void)[] = [];
  const errors: unknown[] = [];
  const worker = jobs.work(() => new Promise((resolve) => ends.push(resolve)), {
    concurrency: 1,
    handlerTimeoutMs: 500,
    onError: (error, message) => message ?? errors.push(error),
    stopTimeoutMs: 0,
  });
  await kq.advance("2m");
  expect(worker.stats()).toMatchObject({ running: 11, waiting: 0 });
  expect(errors).toMatchObject([{ code: "THROTTLED" }]);
  expect(await client.describeQueue("jobs")).toMatchObject({ available: 30, inFlight: 0 });
  ends[0]?.();
  await kq.until(() => ends.length === 12, "10s");
  await kq.stop();
});

test.each([
  ["synchronous", noop],
  ["async", () => Promise.resolve()],
])("the event loop runs between %s handlers that compute", async (_kind, result) => {
  const { endpoints, transport } = createTestCluster();
  const client = createClient({ endpoints, transport });
  await client.createQueue("jobs");
  await client.queue("jobs").sendBatch(["a", "b", "c", "d"]);
  const worker = client.queue("jobs").work(() => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    setImmediate(() => void worker.stop());
    return result();
  });
  await worker.finished;
  expect(worker.stats().completed).toBe(1);
  expect(await client.describeQueue("jobs")).toMatchObject({ available: 3, inFlight: 0 });
  await client.close();
});

test("each handler and callback starts in the context of the call to work", async () => {
  const { kq, jobs } = await start(6);
  const tenant = new AsyncLocalStorage<string>();
  const seen = new Set<string | undefined>();
  const enter = (value: string): void => {
    seen.add(tenant.getStore());
    tenant.enterWith(value);
  };
  const worker = tenant.run("worker", () =>
    jobs.work(
      ({ text, attempt }) => {
        enter(text);
        if (attempt === 1) throw new Error("fails once");
        return Promise.resolve();
      },
      { concurrency: 2, onError: () => enter("onError") },
    ),
  );
  await kq.until(() => worker.stats().completed === 6);
  tenant.disable();
  expect([...seen]).toEqual(["worker"]);
  await kq.stop();
});

test("callbacks that reject cause warnings, and the message is still retried", async () => {
  const { kq, jobs } = await start(1);
  const warnings = captureWarnings();
  const rejecting = (name: string) => () => Promise.reject(new Error(`${name} rejected`));
  // JavaScript callers can pass async functions for all three.
  const options: object = Object.fromEntries(
    ["onError", "retryDelayMs", "errorText"].map((name) => [name, rejecting(name)]),
  );
  const worker = jobs.work(({ attempt }) => {
    if (attempt === 1) throw new Error("fails once");
  }, options);
  await kq.until(() => worker.stats().completed === 1);
  for (const name of Object.keys(options)) expect(warnings.join()).toContain(`${name} rejected`);
  await kq.stop();
});

test("a message is retried whatever value its handler throws", async () => {
  const revoked = Proxy.revocable({}, {});
  revoked.revoke();
  const throwing = {
    get(): never {
      throw new Error("a getter threw");
    },
  };
  const circular = new Error("circular");
  circular.cause = circular;
  const values: unknown[] = [
    revoked.proxy,
    Object.create(null),
    Object.defineProperties(new Error("x"), { stack: throwing, name: throwing }),
    Object.assign(new DeadLetter(), { message: Symbol("reason") }),
    Symbol("error"),
    circular,
    null,
  ];
  const { kq, jobs } = await start(values.length);
  captureWarnings();
  const lastErrors: unknown[] = [];
  const worker = jobs.work(({ attempt, lastError }) => {
    if (attempt === 1) throw values.pop();
    lastErrors.push(lastError);
  });
  await kq.until(() => worker.stats().completed === 7);
  expect(lastErrors).toEqual(Array(7).fill(expect.any(String)));
  await kq.stop();
});

test("the default onError names the queue, message and attempt, and omits the stack of a DeadLetter", async () => {
  const { kq, jobs } = await start(1);
  const warnings = captureWarnings();
  let messageId = "";
  jobs.work(({ id }) => {
    messageId = id;
    throw new DeadLetter("it has no sum");
  });
  await kq.until(() => warnings.length > 0);
  expect(warnings[0]).toBe(
    `queue jobs, message ${messageId}, attempt 1: DeadLetter: it has no sum`,
  );
  await kq.stop();
});

test("a retry delay beyond the limit is reported", async () => {
  const { kq, jobs } = await start(1);
  const errors: unknown[] = [];
  jobs.work(() => Promise.reject(new Error("try later")), {
    retryDelayMs: () => 3_000_000_000,
    onError: (error) => errors.push(error),
  });
  await kq.until(() => errors.length === 2);
  expect(String(errors[1])).toContain("returned 3000000000, but a retry can be delayed by at most");
  await kq.stop();
});

test("closing the client does not wait again for acknowledgements that outlasted the stop timeout", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const { endpoints, transport } = cluster;
  let isReachable = true;
  const connect: typeof transport.connect = (url, events) => {
    const socket = transport.connect(url, events);
    return {
      send: (bytes) => isReachable && socket.send(bytes),
      ping: () => socket.ping(),
      terminate: () => socket.terminate(),
      bufferedBytes: () => 0,
    };
  };
  const client = createClient({ endpoints, transport: { ...transport, connect } });
  await client.createQueue("jobs");
  await client.queue("jobs").send("x");
  const disconnect = (): void => {
    isReachable = false;
  };
  client.queue("jobs").work(disconnect, { stopTimeoutMs: 5_000, onError: noop });
  await cluster.advance(10);
  const closed = vi.fn();
  void client.close().then(closed);
  await cluster.advance(7_000);
  expect(closed).toHaveBeenCalled();
});

test.each([
  ["overwrites", (buffer: ArrayBuffer) => void new Uint8Array(buffer).fill(0)],
  ["transfers", (buffer: ArrayBuffer) => void structuredClone(buffer, { transfer: [buffer] })],
])("a handler that %s the buffers of its message breaks no other job", async (_, destroy) => {
  const { kq, jobs } = await start(1);
  const texts = ["m0", "a", "b", "c"];
  const attributes = { raw: Uint8Array.of(7) };
  await jobs.sendBatch(texts.slice(1).map((body) => ({ body, attributes })));
  const seen: string[] = [];
  const worker = jobs.work(
    ({ body, attributes: { raw } }) => {
      seen.push(new TextDecoder().decode(body));
      for (const bytes of [body, raw]) {
        if (bytes instanceof Uint8Array && bytes.buffer instanceof ArrayBuffer)
          destroy(bytes.buffer);
      }
    },
    { concurrency: 4, onError: noop },
  );
  await kq.until(() => worker.stats().completed === texts.length, "10s");
  expect(seen).toEqual(texts);
  await kq.stop();
});
