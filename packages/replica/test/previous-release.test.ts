/**
 * Tests that this version and the previous release understand each other's forwarded requests and replies. Each line of
 * the recording has a type, a kind, the bytes that the release encodes, and the value that it decodes, as JSON.
 */
import { readFileSync } from "node:fs";
import { ByteReader, toHex } from "@kqueuey/base";
import { expect, test } from "vitest";
import { decodeReply, encodeReply } from "../src/wire/reply.ts";
import { decodeRequest, encodeRequest } from "../src/wire/request.ts";

const RECORDING = readFileSync(new URL("../testdata/wire-2.0.0.txt", import.meta.url), "utf8");
const CASES = RECORDING.trimEnd()
  .split("\n")
  .map((line) => {
    const [type, kind, hex = "", ...json] = line.split(" ");
    return { type, kind, hex, json: json.join(" ") };
  });

test.each(CASES)(
  "the $type $kind is read and written as by release 2.0.0",
  ({ type, hex, json }) => {
    const bytes = new Uint8Array(Buffer.from(hex, "hex"));
    const request = type === "request" ? decodeRequest(bytes) : undefined;
    const reply = type === "reply" ? decodeReply(new ByteReader(bytes)) : undefined;
    expect(JSON.parse(JSON.stringify(request ?? reply ?? "malformed", toJson))).toEqual(
      JSON.parse(json),
    );
    const encoded = request ? encodeRequest(request) : reply && encodeReply(reply);
    expect(encoded && toHex(encoded)).toBe(hex);
  },
);

function toJson(_name: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return toHex(value);
  return value instanceof Map || value instanceof Float64Array ? [...value] : value;
}
