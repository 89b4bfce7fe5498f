/** Tests how the headers of a Node request are read. */
import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { expect, test } from "vitest";
import { readHead } from "./head.ts";

test("the properties that every object inherits are not mistaken for headers", () => {
  const request = new IncomingMessage(new Socket());
  request.headers = { host: "a", "set-cookie": ["b", "c"] };
  const head = readHead(request);
  const values = ["host", "set-cookie", "constructor", "__proto__"].map((name) =>
    head.header(name),
  );
  expect(values).toEqual(["a", "b, c", undefined, undefined]);
});
