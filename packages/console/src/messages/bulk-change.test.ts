/** Tests the reports of redriving and purging dead letters. */
import { create } from "@bufbuild/protobuf";
import { DeadLetterSelectionSchema } from "@kqueuey/contract";
import { afterEach, expect, test, vi } from "vitest";
import { changeAll, purgeAll } from "./bulk-change.ts";

const selection = create(DeadLetterSelectionSchema, { store: "dead" });

afterEach(() => {
  vi.unstubAllGlobals();
});

/** Retries messages whose ids are the outcomes or HTTP statuses of their responses. Equal ids share a source. */
async function redrive(ids: readonly string[], stopAfter = Number.POSITIVE_INFINITY) {
  let calls = 0;
  vi.stubGlobal("fetch", async (_address: string, { body }: RequestInit) => {
    calls++;
    const { messageId } = await new Response(body).json();
    if (messageId === "occupied")
      return Response.json({ code: "invalid_argument" }, { status: 400 });
    const status = Number(messageId);
    return status > 0 ? Response.json({}, { status }) : Response.json({ outcome: messageId });
  });
  const stopping = new AbortController();
  const report = await changeAll(
    {
      action: "redrive",
      queue: "dead",
      selection,
      messages: ids.map((id) => ({ messageId: id, sequence: 1n, deadLetterSource: id })),
    },
    stopping.signal,
    (done) => {
      if (done >= stopAfter) stopping.abort();
    },
  );
  return { calls, ...report };
}

const MANY = Array.from({ length: 20 }, () => "retried");

test("a bulk redrive counts the messages that it changed, and says why it skipped others", async () => {
  expect(await redrive(MANY)).toMatchObject({ title: "20 dead letters redriven", type: "done" });
  expect(await redrive(["gone", "retried", "gone"])).toMatchObject({
    title: "1 of 3 dead letters redriven",
    description: "The dead letter was redriven or deleted after the list was loaded.",
    type: "rejected",
  });
});

test("a bulk redrive leaves the dead letters of a refused source without further calls, and counts each reason", async () => {
  expect(await redrive(["403", ...MANY, "403", "in_flight"])).toMatchObject({
    calls: 22,
    title: "20 of 23 dead letters redriven",
    description:
      "2 messages: Your access key does not allow this. 1 message: A worker is processing the message.",
    timeout: 0,
  });
});

test("a bulk redrive ends at the first failed call and reports its error", async () => {
  expect(await redrive(["502", ...MANY])).toMatchObject({
    calls: 3,
    title: "The outcome is unknown",
    description: expect.stringMatching(/^At least 2 of 21 dead letters redriven. No confirmation/),
  });
});

test("a bulk redrive continues after a message whose slot is occupied", async () => {
  expect(await redrive(["occupied", ...MANY])).toMatchObject({ calls: 21, type: "rejected" });
});

test("a stopped bulk redrive makes no further calls", async () => {
  expect(await redrive(MANY, 6)).toMatchObject({
    calls: 6,
    title: "6 of 20 dead letters redriven",
  });
});

test("a purge continues after a batch that deletes nothing, and adds up what the batches have left", async () => {
  const left = [{ reason: "in_flight", count: "1" }];
  const batches = [{ deleted: 3, left, nextAfter: "1" }, { nextAfter: "2" }, { deleted: 1, left }];
  vi.stubGlobal("fetch", async (_address: string, { body }: RequestInit) => {
    const { after = "0" } = await new Response(body).json();
    return Response.json(batches[Number(after)]);
  });
  const { signal } = new AbortController();
  expect(await purgeAll({ selection, count: 6, sources: [] }, signal, () => {})).toMatchObject({
    title: "4 of 6 dead letters deleted",
    description: "It left 2 messages in flight.",
  });
});
