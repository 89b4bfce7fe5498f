/** Checks that a queue's attributes are linearizable, by writing unique values and reading them from every node. */
import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { checkHistory, History } from "@kqueuey/sim";
import { at, CallFailure, call, numberAt } from "../harness/rpc.ts";

const PAUSE_MS = 250;
const ATTEMPT = { timeoutMs: 3_000 } as const;
/** A description has this value while the retention is off, as it is in a new queue. */
const INITIAL_RETENTION_MS = 4_294_967_295;
/** A retention of four days, which outlasts every run. Each write adds a millisecond. */
const RETENTION_MS = 345_600_000;
/** The check ignores the counters of a read. */
const COUNTERS = { available: 0, inFlight: 0, delayed: 0 } as const;
const DONE = { kind: "done", changed: true } as const;

/** Writes and reads the retention of a new queue until `signal` aborts, and then describes each violation. */
export async function probeAttributes(
  endpoints: readonly string[],
  queue: string,
  signal: AbortSignal,
): Promise<string[]> {
  const history = new History();
  const now = () => ({ client: 0, atMs: performance.now() });
  const initial = { retentionMs: INITIAL_RETENTION_MS };
  history.complete(
    history.invoke({ kind: "create", queue, attributes: initial }, now()),
    DONE,
    now(),
  );
  const write = async (url: string, turn: number): Promise<void> => {
    const change = { queue, attributes: { retentionMs: RETENTION_MS + turn } };
    const id = history.invoke({ kind: "set", ...change }, now());
    const body = { ...change, requestId: randomUUID() };
    const send = (to: string) => call(to, "QueueService/SetQueueAttributes", body, ATTEMPT);
    // A retry through another node must not apply the change a second time.
    await send(url).catch(() => send(endpoints[(turn + 1) % endpoints.length] ?? url));
    history.complete(id, DONE, now());
  };
  const read = async (url: string): Promise<void> => {
    const id = history.invoke({ kind: "describe", queue }, now());
    const found = await call(url, "QueueService/DescribeQueue", { queue }, ATTEMPT);
    const attributes = { retentionMs: numberAt(at(found, "attributes"), "retentionMs") };
    history.complete(id, { kind: "described", attributes, counters: COUNTERS }, now());
  };
  const repeat = async (step: typeof write): Promise<void> => {
    for (let turn = 1; !signal.aborted; turn += 1) {
      await step(endpoints[turn % endpoints.length] ?? "", turn).catch((error: unknown) => {
        if (!(error instanceof CallFailure)) throw error;
      });
      await pause(PAUSE_MS);
    }
  };
  await Promise.all([repeat(write), repeat(read)]);
  return checkHistory(history).map(({ checker, what }) => `${checker}: ${what}`);
}
