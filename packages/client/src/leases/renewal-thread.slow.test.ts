/** Tests the main thread's handle on the renewal thread, against a stub HTTP server. */
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { STREAM_PATH } from "@kqueuey/contract";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Timers } from "../api/transport.ts";
import { LeaseBatch, type Leased } from "../consumer/lease-batch.ts";
import { RenewalThread } from "./renewal-thread.ts";
import { WORKER_THREADS } from "./thread-host.ts";

/** This limit only catches hangs, and must hold on a busy machine. */
const WAIT_MS = 60_000;

function createThread(timers: Timers, urls: () => string[], ca?: string): RenewalThread {
  const identity = { name: "web-1:7", host: "web-1", startedMs: 0 };
  return new RenewalThread({
    host: WORKER_THREADS,
    identity,
    timers,
    urls,
    authorization: undefined,
    ca,
  });
}

function trackLease(thread: RenewalThread, nowMs: number): Leased {
  const lease: Leased = {
    id: "",
    queue: "jobs",
    receipt: "handle",
    receiptHandle: "handle",
    attempt: 1,
    // The deadline is near enough for the thread to renew the lease, and far enough for a busy machine.
    deadlineMs: nowMs + 10_000,
    batch: undefined,
    batchIndex: 0,
    isStarted: true,
    startedMs: 0,
    handlerIndex: 0,
    settled: false,
  };
  const policy = {
    renewAfterFraction: 1 / 2,
    marginMs: 0,
    ended: () => {},
    extended: () => {},
    done: () => {},
  };
  const batch = new LeaseBatch([lease], 30_000, policy, nowMs);
  thread.track(batch, [lease], {
    leaseMs: 30_000,
    longestMs: 0,
    ageMaxMs: 0,
    isReturnable: false,
    blockedMaxMs: 60_000,
    concurrency: 0,
  });
  return lease;
}

test("a renewal thread that has crashed is no longer reported as connected", async () => {
  const server = createServer((_request, response) => response.end("{}"));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  let url = `ws://127.0.0.1:${port}${STREAM_PATH}`;
  let nowMs = 10_000;
  const timers: Timers = { nowMs: () => nowMs, schedule: () => () => {} };
  const thread = createThread(timers, () => [url]);
  const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => {
    warned.mockRestore();
    thread.close();
    server.closeAllConnections();
    server.close();
  });
  trackLease(thread, nowMs);
  await vi.waitFor(() => expect(thread.isConnected).toBe(true), WAIT_MS);
  // An invalid URL crashes the thread.
  url = `nonsense${STREAM_PATH}`;
  nowMs += 5_000;
  trackLease(thread, nowMs);
  await vi.waitFor(() => expect(warned).toHaveBeenCalled(), WAIT_MS);
  expect(thread.isConnected).toBe(false);
});

test("a lease that was renewed just before the machine was suspended for an hour counts as expired afterwards", async () => {
  let suspendedMs = 0;
  const server = createServer((request, response) => {
    if (request.url?.endsWith("/Extend") === true) suspendedMs = 3_600_000;
    response.end("{}");
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const timers: Timers = { nowMs: () => performance.now() + suspendedMs, schedule: () => () => {} };
  const thread = createThread(timers, () => [`ws://127.0.0.1:${port}${STREAM_PATH}`]);
  onTestFinished(() => {
    thread.close();
    server.closeAllConnections();
    server.close();
  });
  const lease = trackLease(thread, timers.nowMs());
  const firstMs = lease.deadlineMs;
  await vi.waitFor(() => {
    thread.collect();
    expect(lease.deadlineMs).toBeGreaterThan(firstMs);
  }, WAIT_MS);
  expect(lease.deadlineMs).toBeLessThan(timers.nowMs());
});

test("all clients that hold leases share one exit listener", () => {
  const timers: Timers = { nowMs: () => 0, schedule: () => () => {} };
  const before = process.listenerCount("exit");
  const threads = [1, 2, 3].map(() => createThread(timers, () => []));
  for (const thread of threads) trackLease(thread, 0);
  expect(process.listenerCount("exit")).toBe(before + 1);
  for (const thread of threads) thread.close();
  expect(process.listenerCount("exit")).toBe(before);
});

function fixture(name: string): string {
  return readFileSync(
    new URL(`../../../server/testdata/certificates/${name}`, import.meta.url),
    "utf8",
  );
}

/** Starts a thread for a node whose certificate comes from a private CA, and gives it a lease that is due. */
async function startWithTls(ca: string | undefined): Promise<RenewalThread> {
  const credentials = { cert: fixture("node.crt"), key: fixture("node.key") };
  const server = createHttpsServer(credentials, (_request, response) => response.end("{}"));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const timers: Timers = { nowMs: () => performance.now(), schedule: () => () => {} };
  const thread = createThread(timers, () => [`wss://127.0.0.1:${port}${STREAM_PATH}`], ca);
  onTestFinished(() => {
    thread.close();
    server.closeAllConnections();
    server.close();
  });
  trackLease(thread, timers.nowMs());
  return thread;
}

test("the renewal thread trusts the client's CA", async () => {
  const thread = await startWithTls(fixture("root.crt"));
  await vi.waitFor(() => expect(thread.isConnected).toBe(true), WAIT_MS);
});

test("the renewal thread renews a lease although its clock started later, as on Bun and Deno", async () => {
  const { hrtime } = process;
  const ahead = vi.spyOn(process, "hrtime").mockImplementation(() => {
    const [seconds, nanoseconds] = hrtime();
    return [seconds + 3_600, nanoseconds];
  });
  onTestFinished(() => ahead.mockRestore());
  const thread = await startWithTls(fixture("root.crt"));
  const lease = trackLease(thread, performance.now());
  const firstMs = lease.deadlineMs;
  await vi.waitFor(() => {
    thread.collect();
    expect(lease.deadlineMs).toBeGreaterThan(firstMs);
  }, WAIT_MS);
  expect(lease.deadlineMs).toBeLessThan(performance.now() + 31_000);
});

test("a renewal that fails in the thread causes a warning with the reason", async () => {
  const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warned.mockRestore());
  const thread = await startWithTls(undefined);
  await vi.waitFor(() => {
    thread.collect();
    expect(warned.mock.calls.join()).toMatch(/could not be renewed.*certificate/);
  }, WAIT_MS);
  expect(warned.mock.calls.join()).not.toContain("handler");
});

test("the renewal thread sends a handler's progress with its renewals", async () => {
  const bodies: string[] = [];
  const server = createServer((request, response) => {
    void text(request).then(
      (body) => {
        bodies.push(body);
        // A failed renewal is repeated, so one of them follows the report of the progress.
        response.writeHead(503).end("{}");
      },
      () => response.destroy(),
    );
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const timers: Timers = { nowMs: () => performance.now(), schedule: () => () => {} };
  const thread = createThread(timers, () => [`ws://127.0.0.1:${port}${STREAM_PATH}`]);
  onTestFinished(() => {
    thread.close();
    server.closeAllConnections();
    server.close();
  });
  thread.progressed(trackLease(thread, timers.nowMs()), "frame 7");
  await vi.waitFor(() => expect(bodies.join()).toContain('"progress":"frame 7"'), WAIT_MS);
});
