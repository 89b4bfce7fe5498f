/** Tests loading, grouping and searching dead letters. */
import { create } from "@bufbuild/protobuf";
import { PeekedMessageSchema } from "@kqueuey/contract";
import { afterEach, expect, test, vi } from "vitest";
import type { PeekState } from "../../messages/peek.ts";
import { groupByReason, SCAN_MESSAGES_MAX, scanDeadLetters, searchLetters } from "./scan.ts";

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

test("a scan does not read the backlog of a queue that is not a dead-letter queue", async () => {
  expect(await scan("all", 100_000, {})).toEqual({ loaded: 0, nextAfter: undefined, peeks: 1 });
});

test("a scan leaves out dead letters that are already on their way back", async () => {
  expect(await scan("dead_letters", 3, { state: "moving" })).toMatchObject({ loaded: 0 });
});

test("reasons that differ only in an id or after their first line form one group, but HTTP statuses do not", () => {
  const failures = [
    "HTTP 500",
    "HTTP 429",
    "order 10001 is unknown\n  at a",
    "order 10002 is unknown\n  at b",
    "order 3f2a8c1e-0000-4000-8000-0123456789ab is unknown",
    " ",
  ];
  const groups = groupByReason(
    failures.map((lastFailure) => create(PeekedMessageSchema, { lastFailure })),
  );
  expect(groups.map(({ reason, letters }) => [reason, letters.length])).toEqual([
    ["order … is unknown", 3],
    ["HTTP 500", 1],
    ["HTTP 429", 1],
    ["No reason was reported", 1],
  ]);
});

test("a search asks the node up to the last loaded dead letter, and also matches the source", async () => {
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
    ids: new Set(["a", "ACME 0", "ACME 10"]),
    partlySearched: 2,
  });
});

test.each([
  ["550 no mailbox jörg+1@mail.example.com", "550 no mailbox …"],
  ["connect ECONNREFUSED 10.0.3.17:443", "connect ECONNREFUSED …"],
  ["dial tcp [2001:db8::7]:443: timeout", "dial tcp …: timeout"],
  ["POST https://acme.example/hooks?id=7: HTTP 502", "POST …: HTTP 502"],
  ["getaddrinfo ENOTFOUND acme.example", "getaddrinfo ENOTFOUND …"],
  ["Net::ReadTimeout in user.save", "Net::ReadTimeout in user.save"],
])("the error %s has the reason %s", (lastFailure, reason) => {
  expect(groupByReason([create(PeekedMessageSchema, { lastFailure })])).toMatchObject([{ reason }]);
});
