/** Tests the syntax of access key rights and how their queue patterns match. */
import { describe, expect, test } from "vitest";
import { checkRights, describeInvalidRight, RIGHTS_MAX } from "../config/rights-syntax.ts";
import { ALL_RIGHTS, Rights } from "./key-rights.ts";

describe("access key rights", () => {
  test.each([
    ["send:orders", "orders", true],
    ["send:orders", "orders-eu", false],
    ["send:orders-*", "orders-eu", true],
    ["send:orders-*", "orders", false],
    ["send:*.fifo", "orders.fifo", true],
    ["send:*.fifo", "fifo", false],
    ["send:a*b*c", "a-b-b-c", true],
    ["send:a*b*c", "abc", true],
    ["send:a*b*c", "acb", false],
    ["send:a*ba", "aba", true],
    ["send:aba*ba", "aba", false],
    ["send:*bb*b", "abb", false],
    ["send", "orders", true],
    ["send:*", "orders", true],
    ["all", "orders", true],
    ["receive,send", "orders", false],
    ["admin", "orders", false],
    ["fly:orders", "orders", false],
  ])(
    "a right allows sending only to the queues that it covers (right %s, queue %s, allowed: %s)",
    (right, queue, isAllowed) => {
      expect(new Rights([right]).allows("send", queue)).toBe(isAllowed);
    },
  );

  test("any right on a queue makes it visible, and other queues stay hidden", () => {
    const rights = new Rights(["watch:orders", "send:jobs-*", "admin"]);
    expect(["orders", "jobs-1", "jobs", "x"].filter((name) => rights.sees(name))).toEqual([
      "orders",
      "jobs-1",
    ]);
    expect([rights.seesAll, new Rights(["receive"]).seesAll]).toEqual([false, true]);
  });

  test("a cluster-wide action requires the right on every queue", () => {
    expect(new Rights(["watch:orders-*"]).allows("watch")).toBe(false);
    expect(new Rights(["watch"]).allows("watch")).toBe(true);
    expect(new Rights(["watch"]).allows("admin")).toBe(false);
    expect(ALL_RIGHTS.allows("admin")).toBe(true);
  });

  test.each([
    ["send:", '"" is neither a queue'],
    ["send:a b", '"a b" is neither a queue'],
    ["admin:orders", "admin takes no queue pattern"],
    ["SEND:orders", '"SEND:orders" is not a valid right'],
    ["toString:x", "is not a valid right"],
  ])("%s is rejected as a right", (text, expected) => {
    expect(describeInvalidRight(text)).toContain(expected);
  });

  test("a key must have at least one right and at most RIGHTS_MAX", () => {
    const rights = (count: number): string[] =>
      Array.from({ length: count }, (_, at) => `send:q${at}`);
    expect(() => checkRights([])).toThrow("a key needs at least one right");
    expect(() => checkRights(rights(RIGHTS_MAX))).not.toThrow();
    expect(() => checkRights(rights(RIGHTS_MAX + 1))).toThrow("are too many");
  });
});
