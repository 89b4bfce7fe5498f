/** Tests `callEngine` against a stub engine, and the mapping of rejections to error codes. */
import { groupId } from "@kqueuey/base";
import { queueId, type RejectionReason } from "@kqueuey/queue";
import type { EngineReply } from "@kqueuey/replica";
import { describe, expect, test } from "vitest";
import type { CallSignal } from "../call-signal.ts";
import { callEngine, rejectionError, throwAsPartial } from "./engine-call.ts";

const DESCRIBED: EngineReply = { kind: "described", view: undefined };

class Caller implements CallSignal {
  aborted = false;
  readonly listeners = new Set<() => void>();

  addEventListener(_type: "abort", listener: () => void): void {
    this.listeners.add(listener);
  }

  removeEventListener(_type: "abort", listener: () => void): void {
    this.listeners.delete(listener);
  }
}

/** A stub engine that replies immediately if it was given a reply, and otherwise when the test calls `respond`. */
class Engine {
  readonly cancelled: number[] = [];
  respond: ((reply: EngineReply) => void) | undefined;
  readonly #immediateReply: EngineReply | undefined;

  constructor(immediateReply?: EngineReply) {
    this.#immediateReply = immediateReply;
  }

  call(_group: number, _request: unknown, done: (reply: EngineReply) => void): number {
    this.respond = done;
    if (this.#immediateReply !== undefined) done(this.#immediateReply);
    return 7;
  }

  cancel(handle: number): void {
    this.cancelled.push(handle);
  }
}

function describeQueue(engine: Engine, caller: CallSignal | undefined): Promise<unknown> {
  const request = { kind: "describe", queueId: queueId(1), caller } as const;
  return callEngine(engine, groupId(3), request);
}

describe("callEngine", () => {
  test("a failure's reason sets the error's details, and a partial send keeps the resource", async () => {
    const reply = { kind: "failed", code: "THROTTLED", message: "reworded" } as const;
    const call = describeQueue(new Engine({ ...reply, reason: "backlog-full" }), undefined);
    const resource = "memory";
    await expect(call).rejects.toHaveProperty("details", { reason: "backlog-full", resource });
    await expect(call.catch(throwAsPartial)).rejects.toHaveProperty("details", { resource });
  });

  test("a call resolves with the engine's reply and removes its abort listener", async () => {
    const caller = new Caller();
    expect(await describeQueue(new Engine(DESCRIBED), caller)).toBe(DESCRIBED);
    expect(caller.listeners.size).toBe(0);
    const engine = new Engine();
    const pending = describeQueue(engine, caller);
    const [onAbort] = caller.listeners;
    engine.respond?.(DESCRIBED);
    expect([await pending, caller.listeners.size]).toEqual([DESCRIBED, 0]);
    // The caller aborts just as the reply arrives.
    onAbort?.();
    expect(engine.cancelled).toEqual([]);
  });

  test("a call rejects with the engine's error, or with UNAVAILABLE if there is no leader", async () => {
    const failed: EngineReply = { kind: "failed", code: "LIMIT_REACHED", message: "limit reached" };
    await expect(describeQueue(new Engine(failed), undefined)).rejects.toMatchObject({
      code: "LIMIT_REACHED",
      message: "limit reached",
    });
    const pending = describeQueue(new Engine({ kind: "not-leader", leader: 0 }), undefined);
    await expect(pending).rejects.toMatchObject({ code: "UNAVAILABLE" });
  });

  test("an abort cancels a pending call, and an already aborted call never reaches the engine", async () => {
    const caller = new Caller();
    const engine = new Engine();
    const pending = describeQueue(engine, caller);
    for (const onAbort of caller.listeners) onAbort();
    await expect(pending).rejects.toMatchObject({ code: "CANCELLED" });
    expect(engine.cancelled).toEqual([7]);
    caller.aborted = true;
    const other = new Engine(DESCRIBED);
    await expect(describeQueue(other, caller)).rejects.toMatchObject({ code: "CANCELLED" });
    expect(other.respond).toBeUndefined();
  });
});

test("every rejection reason maps to the expected error code", () => {
  const codes: Readonly<Record<RejectionReason, string>> = {
    "queue-not-found": "QUEUE_NOT_FOUND",
    "queue-deleted": "QUEUE_NOT_FOUND",
    "session-expired": "SESSION_EXPIRED",
    "request-id-reused": "INVALID_ARGUMENT",
    "in-flight-limit": "LIMIT_REACHED",
    "limit-reached": "LIMIT_REACHED",
    "queue-full": "QUEUE_FULL",
    "task-running": "TASK_RUNNING",
    "task-not-found": "TASK_NOT_FOUND",
    "wrong-kind": "INVALID_ARGUMENT",
    "purged-recently": "LIMIT_REACHED",
    "not-as-expected": "UNAVAILABLE",
    "wrong-state": "UNAVAILABLE",
    "wrong-group": "UNAVAILABLE",
    moved: "UNAVAILABLE",
    malformed: "INTERNAL",
    superseded: "INVALID_ARGUMENT",
    "slot-conflict": "INVALID_ARGUMENT",
  };
  const reasons = Object.keys(codes) as RejectionReason[];
  const found = reasons.map((reason) => [reason, rejectionError(reason, "q").code]);
  expect(Object.fromEntries(found)).toEqual(codes);
});
