/** Tests the validation and deduplication of the send form. */
import { afterEach, expect, test, vi } from "vitest";
import { createSender, type SendForm } from "./new-message.ts";

afterEach(() => {
  vi.unstubAllGlobals();
});

const sent: { readonly requestId: string; readonly messages: readonly object[] }[] = [];

function respondWith(json: object, status = 200): void {
  vi.stubGlobal("fetch", async (_address: string, { body }: RequestInit) => {
    const text = await new Response(body).text();
    sent.push(JSON.parse(text));
    return Response.json(json, { status });
  });
}

function submit(send: SendForm, typed: Readonly<Record<string, string>>): ReturnType<SendForm> {
  const form = new FormData();
  for (const [name, value] of Object.entries(typed)) form.set(name, value);
  return send(form);
}

test("a retry after a lost response reuses the request id, and a new message gets a new one", async () => {
  const typed = { body: "one", delay: "0", "delay-unit": "s" };
  const send = createSender("orders");
  respondWith({}, 502);
  await expect(submit(send, typed)).rejects.toThrow();
  respondWith({ results: [{ messageId: "an-id" }] });
  expect(await submit(send, typed)).toEqual({ messageId: "an-id" });
  await submit(createSender("orders"), typed);
  const [first, second, third] = sent.map(({ requestId }) => requestId);
  expect(first).toMatch(/^.{1,64}$/);
  expect(second).toBe(first);
  expect(third).not.toBe(first);
  expect(sent[0]?.messages, "a delay of 0 overrides the queue's delay").toMatchObject([
    { text: "one", delayMs: 0 },
  ]);
});

test("an invalid or rejected message returns the reason", async () => {
  expect(await submit(createSender("orders"), { body: "" })).toEqual({
    error: "The body must not be empty.",
  });
  expect(await submit(createSender("orders"), { body: "one", delay: "soon" })).toEqual({
    error: "Delay must be a number, such as 30.",
  });
  respondWith({
    results: [{ error: { code: "INVALID_MESSAGE", message: "the group is missing" } }],
  });
  expect(await submit(createSender("orders.fifo"), { body: "one" })).toEqual({
    error: "The group is missing.",
  });
});
