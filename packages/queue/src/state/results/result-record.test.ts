/** Tests the checkpoint encoding of results. */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { expect, test } from "vitest";
import { decodeResultRecord, ResultRecord } from "./result-record.ts";

test.each([undefined, "shop"])("a result with the owner %s is loaded as it was stored", (owner) => {
  const texts = { progress: "half", failure: "broken" };
  const result = { status: "dead", value: Uint8Array.of(7), owner, ...texts } as const;
  const writer = new ByteWriter();
  new ResultRecord(3, result, undefined).encode(writer);
  const reader = new ByteReader(writer.view());
  expect(decodeResultRecord(reader).result).toEqual(result);
  expect([reader.ok, reader.remaining]).toEqual([true, 0]);
});
