/** Tests loading and searching dead letters. */
import { create } from "@bufbuild/protobuf";
import { PeekedMessageSchema } from "@kqueuey/contract";
import { afterEach, expect, test, vi } from "vitest";
import type { PeekState } from "../../messages/peek.ts";
import { SCAN_MESSAGES_MAX, scanDeadLetters, searchLetters } from "./scan.ts";

afterEach(() => {
  vi.unstubAllGlobals();
});

/** Scans a queue of `total` messages with the given fields, and counts the peeks. */
async function scan(state: PeekState, total: number, fields: object) {
  let peeks = 0;
  vi.stubGlobal("fetch", async (_address: string, { body }: RequestInit) => {
    peeks++;
    const { after = "0", limit } = await new Response(body).json();
    const length = Math.min(limit, total - Number(after));
    const last = Number(after) + length;
    const messages = Array.from({ length }, () => fields);
    return Response.json({ messages, ...(last < total && { nextAfter: String(last) }) });
  });
  const { signal } = new AbortController();
  const { messages, nextAfter } = await scanDeadLetters({ queue: "q", state, after: 0n }, signal);
  return { loaded: messages.length, nextAfter, peeks };
}

test("a scan of dead letters stops at its bound, and has a cursor only if some are left", async () => {
  const loaded = SCAN_MESSAGES_MAX;
  expect(await scan("dead_letters", loaded, {})).toMatchObject({ loaded, nextAfter: undefined });
  expect(await scan("all", loaded + 1, { deadLetterSource: "orders" })).toMatchObject({
    loaded,
    nextAfter: BigInt(loaded),
  });
});

test("live messages at the start of a dead-letter queue do not end a scan before its bound", async () => {
  expect(await scan("all", 100_000, {})).toEqual({
    loaded: 0,
    nextAfter: BigInt(SCAN_MESSAGES_MAX),
    peeks: 50,
  });
});

test("a scan leaves out dead letters that are already on their way back", async () => {
  expect(await scan("dead_letters", 3, { state: "moving" })).toMatchObject({ loaded: 0 });
});

test("a search asks the node up to the last loaded dead letter, and does not match the name of the source", async () => {
  vi.stubGlobal("fetch", async (_address: string, { body }: RequestInit) => {
    const { after = "0", search } = await new Response(body).json();
    const messages = [{ messageId: `${search} ${after}` }];
    return Response.json({ messages, partlySearched: 1, nextAfter: `${Number(after) + 10}` });
  });
  const loaded = [
    create(PeekedMessageSchema, { messageId: "a", sequence: 20n, deadLetterSource: "acme" }),
  ];
  const query = { queue: "q", state: "all", search: "ACME" } as const;
  expect(await searchLetters(query, loaded, new AbortController().signal)).toEqual({
    ids: new Set(["ACME 0", "ACME 10"]),
    partlySearched: 2,
  });
});
