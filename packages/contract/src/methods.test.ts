/** Tests that the method table, the stream's method numbers and the protobuf services agree. */
import type { DescMethod } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { descriptorOf } from "./methods.ts";
import { METHOD, type MethodName } from "./stream.ts";

const NAMES = Object.keys(METHOD).filter((name): name is MethodName => name in METHOD);

test("every method in the table has a stream method number of its own", () => {
  expect(new Set(Object.values(METHOD)).size).toBe(NAMES.length);
});

test("the method table has every unary method of its services exactly once", () => {
  const listed: readonly DescMethod[] = NAMES.map(descriptorOf);
  const services = [...new Set(listed.map(({ parent }) => parent))];
  const unary = services.flatMap(({ methods }) =>
    methods.filter(({ methodKind }) => methodKind === "unary"),
  );
  expect(listed.map(String).sort()).toEqual(unary.map(String).sort());
});
