/** Tests the run-length encoding of the states of a parent's places. */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { expect, test } from "vitest";
import { PLACE_STATES } from "./place-states.ts";

const FOUR_DONE = 0xaa;
const LARGEST = 25_000;

function encode(states: Uint8Array): Uint8Array {
  const writer = new ByteWriter();
  PLACE_STATES.write(writer, states);
  return writer.take();
}

function decode(bytes: Uint8Array): Uint8Array | undefined {
  const reader = new ByteReader(bytes);
  const states = PLACE_STATES.read(reader);
  return reader.ok ? states : undefined;
}

function largest(byteAt: (at: number) => number): Uint8Array {
  return Uint8Array.from({ length: LARGEST }, (_, at) => byteAt(at));
}

test.each([
  ["no places", new Uint8Array(0), 2],
  ["only pending places", largest(() => 0), 8],
  ["a failure in a finished half", largest((at) => (at < 12_500 ? FOUR_DONE : 0)).with(99, 9), 20],
  ["no runs", largest((at) => at % 3), LARGEST + 8],
  ["the shortest runs", largest((at) => (at >> 3) % 2), LARGEST],
])("states with %s are decoded unchanged, and have a bounded size", (_, states, bytesMax) => {
  const bytes = encode(states);
  expect(bytes.length).toBeLessThanOrEqual(bytesMax);
  expect(decode(bytes)?.join()).toBe(states.join());
});

test.each([
  ["is missing", [2, 0, 1, 9, 0, 0]],
  ["is empty", [2, 0, 0, 2, 0]],
  ["exceeds the length", [2, 0, 1, 9, 2, 0]],
])("states are rejected if a segment %s", (_, bytes) => {
  expect(decode(Uint8Array.from(bytes))).toBeUndefined();
});
