/** Tests that the method table, the stream's method numbers and the protobuf services agree. */
import type { DescMethod } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { RPC } from "./methods.ts";
import { METHOD } from "./stream.ts";

test("every method in the table has a stream method number of its own", () => {
  expect(Object.keys(RPC).sort()).toEqual(Object.keys(METHOD).sort());
  expect(new Set(Object.values(METHOD)).size).toBe(Object.keys(RPC).length);
});

test("the method table has every unary method of its services exactly once", () => {
  const listed: readonly DescMethod[] = Object.values(RPC);
  const services = [...new Set(listed.map(({ parent }) => parent))];
  const unary = services.flatMap(({ methods }) =>
    methods.filter(({ methodKind }) => methodKind === "unary"),
  );
  expect(listed.map(String).sort()).toEqual(unary.map(String).sort());
});
