/** Tests which changes an edited list of group limits sends to the cluster. */
import { expect, test } from "vitest";
import { parseOverrides } from "../../attributes/limit-text.ts";
import { overrideChangesOf } from "./group-limits.ts";

function changesOf(opened: string, typed: string, current = opened): unknown {
  const parse = (text: string) => {
    const groups = parseOverrides(text);
    if (typeof groups === "string") throw new Error(groups);
    return new Map(Object.entries(groups));
  };
  const changes = overrideChangesOf({
    opened: parse(opened),
    typed: parse(typed),
    current: parse(current),
  });
  return typeof changes === "string" ? changes : Object.fromEntries(changes);
}

test("only the edited groups and parts are sent, whatever has happened to the others", () => {
  const opened = "a rate=9cost/s in-flight=1\nb in-flight=1\nc unlimited";
  const typed = "a rate=9cost/s in-flight=2\nb in-flight=1\nd in-flight=4";
  const current = "a rate=9cost/s in-flight=1\nb in-flight=7\nc unlimited\ne unlimited";
  expect(changesOf(opened, typed, current)).toEqual({
    a: { inFlight: 2 },
    c: { reset: true },
    d: { inFlight: 4, removeRate: true },
  });
});

test("a new unit is a change of the rate, and a rate in costs may have a large burst", () => {
  expect(changesOf("a rate=9/s", "a rate=9cost/s")).toMatchObject({
    a: { rate: { unit: "cost" } },
  });
  expect(changesOf("", "a rate=9cost/s burst=2000000")).toMatchObject({
    a: { rate: { burst: 2_000_000 } },
  });
});

test("a group that someone else has changed differently is a conflict", () => {
  expect(changesOf("a in-flight=1", "a in-flight=2", "a in-flight=3")).toContain(
    "group a now has “3 in flight”",
  );
  expect(changesOf("a in-flight=1", "", "a in-flight=3")).toContain("Conflict");
  expect(changesOf("a in-flight=1", "a in-flight=2", "a in-flight=2")).toEqual({});
});
