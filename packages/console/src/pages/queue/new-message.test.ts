/** Tests the validation and deduplication of the send form. */
import { afterEach, expect, test, vi } from "vitest";
import { beginSending, type SendForm } from "./new-message.ts";

afterEach(() => {
  vi.unstubAllGlobals();
});

const sent: { readonly requestId: string; readonly messages: readonly object[] }[] = [];

function answer(told: object, status = 200): void {
  vi.stubGlobal("fetch", async (_address: string, { body }: RequestInit) => {
    const text = await new Response(body).text();
    sent.push(JSON.parse(text));
    return Response.json(told, { status });
  });
}

function type(send: SendForm, typed: Readonly<Record<string, string>>): ReturnType<SendForm> {
  const form = new FormData();
  for (const [name, value] of Object.entries(typed)) form.set(name, value);
  return send(form);
}

test("a message whose answer was lost is sent again as the same, and another one is not", async () => {
  const typed = { body: "one", delay: "0", "delay-unit": "s" };
  const send = beginSending("orders");
  answer({}, 502);
  await expect(type(send, typed)).rejects.toThrow();
  answer({ results: [{ messageId: "an-id" }] });
  expect(await type(send, typed)).toEqual({ messageId: "an-id" });
  await type(beginSending("orders"), typed);
  const [first, second, third] = sent.map(({ requestId }) => requestId);
  expect(first).toMatch(/^.{1,64}$/);
  expect(second).toBe(first);
  expect(third).not.toBe(first);
  expect(sent[0]?.messages, "and at once, whatever the queue's delay is").toMatchObject([
    { text: "one", delayMs: 0 },
  ]);
});

test("what can't be sent says why", async () => {
  expect(await type(beginSending("orders"), { body: "" })).toEqual({
    refusal: "A message has at least one character.",
  });
  expect(await type(beginSending("orders"), { body: "one", delay: "soon" })).toEqual({
    refusal: "Delay must be a number, such as 0.",
  });
  answer({ results: [{ error: { code: "INVALID_MESSAGE", message: "the group is missing" } }] });
  expect(await type(beginSending("orders.fifo"), { body: "one" })).toEqual({
    refusal: "The group is missing.",
  });
});
