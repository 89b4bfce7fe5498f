/** Tests how the console consumes server streams and detects an unreachable node. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { clusterApi, connectionState, NO_TIMEOUT } from "./clients.ts";
import { consumeStream, valueAfterError } from "./live.ts";

/** The abort signals of all requests. Each request gets one empty status and then stays open. */
const requests: AbortSignal[] = [];

function respond(_address: string, { signal }: RequestInit): Promise<Response> {
  const body = new ReadableStream<Uint8Array>({
    start(stream) {
      stream.enqueue(Uint8Array.of(0, 0, 0, 0, 2, 0x7b, 0x7d));
      signal?.addEventListener("abort", () => stream.error(signal.reason));
    },
  });
  if (signal) requests.push(signal);
  const headers = { "content-type": "application/connect+json" };
  return Promise.resolve(new Response(body, { headers }));
}

const watch = (signal: AbortSignal) => clusterApi.watchStatus({}, { signal, ...NO_TIMEOUT });

beforeEach(() => {
  vi.useFakeTimers();
  vi.stubGlobal("fetch", respond);
  requests.length = 0;
});
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
  connectionState.set("unknown");
});

test("the stream is closed when handling a response throws", async () => {
  const fail = () => Promise.reject(new Error("There is no such queue."));
  await expect(consumeStream(watch, fail, new AbortController().signal)).rejects.toThrow(
    "no such queue",
  );
  expect(requests.map(({ aborted }) => aborted)).toEqual([true]);
});

test("a silent node is marked unreachable until it responds again", async () => {
  const seen: string[] = [];
  const read = async (): Promise<void> => void seen.push(connectionState.get());
  const once = async (): Promise<void> => {
    const ended = expect(
      consumeStream(watch, read, new AbortController().signal),
    ).rejects.toThrow();
    await vi.advanceTimersByTimeAsync(15_000);
    await ended;
  };
  await once();
  expect(connectionState.get()).toBe("unreachable");
  await once();
  expect(seen).toEqual(["open", "open"]);
});

test("a stream timeout does not mark the node unreachable while another stream is active", async () => {
  const read = (): Promise<void> => Promise.resolve();
  const ended = expect(consumeStream(watch, read, new AbortController().signal)).rejects.toThrow();
  await vi.advanceTimersByTimeAsync(8_000);
  const status = new AbortController();
  const statusStream = expect(consumeStream(watch, read, status.signal)).rejects.toThrow();
  await vi.advanceTimersByTimeAsync(7_000);
  await ended;
  expect(connectionState.get()).toBe("open");
  status.abort();
  await statusStream;
});

test("the last value survives temporary errors, but not a deleted queue or denied access", () => {
  const kinds = ["unreachable", "retry", "no-queue", "denied"] as const;
  const kept = kinds.filter((kind) => valueAfterError({ kind, message: "" }, "seen") === "seen");
  expect(kept).toEqual(["unreachable", "retry"]);
});
