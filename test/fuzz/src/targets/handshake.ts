/** Fuzzes the handshake of a peer connection and the splitting of the following bytes into frames. */
import { equalBytes, incarnation, nodeId } from "@kqueuey/base";
import { FrameReader } from "../../../../packages/server/src/transport/frame-reader.ts";
import {
  decodeHello,
  decodeHelloReply,
  encodeHello,
  encodeHelloReply,
  HELLO_BYTES,
} from "../../../../packages/server/src/transport/handshake.ts";
import { Decisions } from "../decisions.ts";
import { numberBytes } from "../mutate.ts";
import { concatBytes } from "../samples.ts";
import { ensure, type Target } from "../target.ts";

const FRAME_BYTES_MAX = 4_096;

/** The `handshake` fuzz target. */
export const handshake: Target = {
  name: "handshake",
  property:
    "A handshake round-trips or is rejected, and framing does not depend on how the stream is chunked.",
  smokeInputs: 5_000,
  open: () => ({ samples: samples(), run }),
};

function run(input: Uint8Array): void {
  const hello = decodeHello(input);
  if (hello !== undefined) {
    const bytes = encodeHello(hello);
    ensure(
      equalBytes(bytes, input.subarray(0, HELLO_BYTES)),
      "a hello changed in an encoding round trip",
    );
  }
  const reply = decodeHelloReply(input);
  if (reply !== undefined) {
    const bytes = encodeHelloReply(reply);
    ensure(
      equalBytes(bytes, input.subarray(0, bytes.length)),
      "a hello reply changed in an encoding round trip",
    );
  }
  const decisions = new Decisions(input);
  const step = 1 + decisions.below(40);
  const stream = decisions.rest();
  const whole = splitIntoFrames(stream, stream.length);
  const chunked = splitIntoFrames(stream, step);
  ensure(whole.valid === chunked.valid, "the validity of a stream depends on how it is chunked");
  ensure(
    equalBytes(concatBytes(whole.frames), concatBytes(chunked.frames)),
    "the frames depend on how the stream is chunked",
  );
  for (const frame of whole.frames) {
    ensure(
      frame.length > 0 && frame.length <= FRAME_BYTES_MAX,
      "an empty or oversized frame was accepted",
    );
    ensure(
      frame.buffer.byteLength === frame.length,
      "a frame retains a buffer that is larger than the frame",
    );
  }
}

interface SplitResult {
  readonly valid: boolean;
  readonly frames: readonly Uint8Array[];
}

function splitIntoFrames(stream: Uint8Array, step: number): SplitResult {
  const reader = new FrameReader(FRAME_BYTES_MAX);
  const frames: Uint8Array[] = [];
  for (let at = 0; at < stream.length; at += Math.max(1, step)) {
    const chunk = stream.subarray(at, at + Math.max(1, step));
    if (!reader.push(chunk, (frame) => frames.push(frame))) return { valid: false, frames };
  }
  return { valid: true, frames };
}

function samples(): readonly Uint8Array[] {
  const hello = {
    protocol: 1,
    clusterId: new Uint8Array(16).fill(7),
    from: nodeId(2),
    to: nodeId(1),
    incarnation: incarnation(3),
    channel: "bulk",
    nonce: 2 ** 50 + 1,
  } as const;
  const frame = (length: number): Uint8Array =>
    concatBytes([numberBytes(length, 4, "little"), new Uint8Array(length).fill(length)]);
  return [
    encodeHello(hello),
    encodeHello({ ...hello, channel: "main" }),
    encodeHelloReply({ protocol: 1, verdict: "duplicate-id", from: 2 }),
    concatBytes([Uint8Array.of(6), frame(1), frame(40), frame(300)]),
    concatBytes([Uint8Array.of(200), frame(4_096), frame(2)]),
  ];
}
