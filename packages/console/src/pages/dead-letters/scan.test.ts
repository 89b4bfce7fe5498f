/** Tests loading and searching dead letters. */
import { create } from "@bufbuild/protobuf";
import { DeadLetterSelectionSchema, PeekedMessageSchema } from "@kqueuey/contract";
import { afterEach, expect, test, vi } from "vitest";
import { SCAN_MESSAGES_MAX, scanDeadLetters, searchLetters } from "./scan.ts";

const selection = create(DeadLetterSelectionSchema, { store: "q" });

afterEach(() => {
  vi.unstubAllGlobals();
});

/** Scans a queue of `total` messages with the given fields. */
async function scan(total: number, fields: object) {
  vi.stubGlobal("fetch", async (_address: string, { body }: RequestInit) => {
    const { after = "0", limit } = await new Response(body).json();
    const length = Math.min(limit, total - Number(after));
    const last = Number(after) + length;
    const messages = Array.from({ length }, () => fields);
    return Response.json({ messages, ...(last < total && { nextAfter: String(last) }) });
  });
  const { signal } = new AbortController();
  const { messages, nextAfter } = await scanDeadLetters({ selection, after: 0n }, signal);
  return { loaded: messages.length, nextAfter };
}

test("a scan of dead letters stops at its bound, and has a cursor only if some are left", async () => {
  const loaded = SCAN_MESSAGES_MAX;
  expect(await scan(loaded, {})).toMatchObject({ loaded, nextAfter: undefined });
  expect(await scan(loaded + 1, {})).toMatchObject({
    loaded,
    nextAfter: BigInt(loaded),
  });
});

test("a scan leaves out dead letters that are already on their way back", async () => {
  expect(await scan(3, { state: "moving" })).toMatchObject({ loaded: 0 });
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
  const query = { selection, search: "ACME" };
  expect(await searchLetters(query, loaded, new AbortController().signal)).toEqual({
    ids: new Set(["ACME 0", "ACME 10"]),
    partlySearched: 2,
  });
});
