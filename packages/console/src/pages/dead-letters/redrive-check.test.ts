/** Tests the check of dead letters' source queues before a redrive. */
import { afterEach, expect, test, vi } from "vitest";
import { allComeFrom } from "./redrive-check.ts";

afterEach(() => {
  vi.unstubAllGlobals();
});

/** Stubs the pages of a dead-letter queue. Each page lists the source queues of its messages. */
function letters(...pages: readonly (readonly (string | undefined)[])[]): void {
  vi.stubGlobal("fetch", async (_address: string, { body }: RequestInit) => {
    const text = await new Response(body).text();
    const at = Number(JSON.parse(text).after ?? 0);
    const messages = (pages[at] ?? []).map((deadLetterSource) => ({ deadLetterSource }));
    return Response.json({ messages, ...(at + 1 < pages.length && { nextAfter: `${at + 1}` }) });
  });
}

test("a dead letter from another queue is detected even on a later page", async () => {
  letters(["orders"], [], ["orders"]);
  expect(await allComeFrom("orders", "dead")).toBe(true);
  letters(["orders"], [], ["orders", "bills"]);
  expect(await allComeFrom("orders", "dead")).toBe(false);
});

test("a live job in the dead-letter queue prevents a redrive to a destination", async () => {
  letters(["orders", undefined]);
  expect(await allComeFrom("orders", "dead")).toBe(false);
});
