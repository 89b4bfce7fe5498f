/** Tests the UUIDs that are made from the host's random bytes. */
import { expect, test } from "vitest";
import { nodeHost } from "../host/node-host.ts";
import { createUuidSource, randomUuid } from "./uuids.ts";

test("UUIDs have version 4 and stay distinct across several draws", () => {
  const uuids = [randomUuid(nodeHost), ...Array.from({ length: 300 }, createUuidSource(nodeHost))];
  expect(new Set(uuids).size).toBe(301);
  for (const uuid of uuids)
    expect(uuid).toMatch(/^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/);
});
