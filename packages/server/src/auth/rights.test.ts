/** Tests the syntax of access key rights and how their queue patterns match. */
import { describe, expect, test } from "vitest";
import { checkRights, describeWrongRight, EVERY_RIGHT, RIGHTS_MAX, Rights } from "./rights.ts";

describe("a key's rights", () => {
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
  ])("%s for %s: %s", (right, queue, may) => {
    expect(new Rights([right]).allows("send", queue)).toBe(may);
  });

  test("of any kind let a queue be seen, of none the others", () => {
    const rights = new Rights(["watch:orders", "send:jobs-*", "admin"]);
    expect(["orders", "jobs-1", "jobs", "x"].filter((name) => rights.sees(name))).toEqual([
      "orders",
      "jobs-1",
    ]);
    expect([rights.seesAll, new Rights(["receive"]).seesAll]).toEqual([false, true]);
  });

  test("for the cluster as a whole are those for every queue", () => {
    expect(new Rights(["watch:orders-*"]).allows("watch")).toBe(false);
    expect(new Rights(["watch"]).allows("watch")).toBe(true);
    expect(new Rights(["watch"]).allows("admin")).toBe(false);
    expect(EVERY_RIGHT.allows("admin")).toBe(true);
  });

  test.each([
    ["send:", '"" is neither a queue'],
    ["send:a b", '"a b" is neither a queue'],
    ["admin:orders", "admin stands alone"],
    ["SEND:orders", '"SEND:orders" is no right'],
    ["toString:x", "is no right"],
  ])("%s is none", (text, why) => {
    expect(describeWrongRight(text)).toContain(why);
  });

  test("are at least one and not too many", () => {
    const rights = (count: number): string[] =>
      Array.from({ length: count }, (_, at) => `send:q${at}`);
    expect(() => checkRights([])).toThrow("a key without rights is of no use");
    expect(() => checkRights(rights(RIGHTS_MAX))).not.toThrow();
    expect(() => checkRights(rights(RIGHTS_MAX + 1))).toThrow("are too many");
  });
});
