/** Tests the reports of redriving a selection of dead letters. */
import { afterEach, expect, test, vi } from "vitest";
import { changeAll } from "./bulk-change.ts";

afterEach(() => {
  vi.unstubAllGlobals();
});

/** Retries messages whose ids are the outcomes or HTTP statuses that the cluster responds with. */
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
    { action: "redrive", queue: "dead", ids },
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
    description: "The message is no longer in the queue.",
    type: "rejected",
  });
});

test("a bulk redrive ends at the first failed call and reports its error", async () => {
  expect(await redrive(["403", ...MANY])).toMatchObject({
    calls: 3,
    title: "2 of 21 dead letters redriven",
    description: "Your access key does not allow this.",
  });
  expect(await redrive(["502", ...MANY])).toMatchObject({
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
