/**
 * Microbenchmark of the hand-written protobuf codecs against the generated ones, for ADR 10. It measures the CPU time
 * to encode and decode a call's request and response, in the packed form that the client uses for plain messages.
 *
 * Run: npx tsx --conditions=dev bench/micro/codecs.bench.ts
 */
import { randomBytes } from "node:crypto";
import { type DescMessage, fromBinary, toBinary } from "@bufbuild/protobuf";
import * as wire from "../../packages/contract/src/index.ts";
import { median } from "../src/results.ts";

/** `totalMicros` is the CPU time per message of the servers and the client together, from `npm run bench`. */
const WORKLOADS = [
  { name: "W3", count: 1, totalMicros: 42 + 10.05, calls: 20_000 },
  { name: "W1", count: 100, totalMicros: 6.91 + 2.2, calls: 2_000 },
];
const SAMPLES = 9;
const writer = new wire.WireWriter();

/** A request or a response: its schema, and its hand-written encoder and decoder. */
type Codec = readonly [DescMessage, () => void, (bytes: Uint8Array) => unknown];

function callsOf(count: number): Record<string, readonly Codec[]> {
  const head = { queue: "bench", requestId: "r".repeat(22) };
  const bodies = Array.from({ length: count }, () => randomBytes(128));
  const column = (value: number) => new Uint32Array(count).fill(value);
  const receipts = { head: randomBytes(16), parts: randomBytes(8 * count), tail: randomBytes(16) };
  const send = { ...head, bodies, bodyBytes: column(128), omitSuccesses: false };
  const sent = { firstSequence: 1e6, messageIds: randomBytes(16 * count) };
  const receive = { ...head, maxMessages: count, waitMs: 1_000, bodiesAsData: true, packed: true };
  const received = {
    ...{ bodyLengths: column(128), bodyBytes: 128 * count, messageIds: sent.messageIds, receipts },
    ...{ sentAtMs: Date.now(), sentAfterMs: column(1), receiveCounts: column(1), sender: "bench" },
    ...{ firstReceivedAtMs: Date.now(), firstReceivedAfterMs: column(0) },
    ...{ fencingToken: 1e6, leaseRemainingMs: 30_000 },
    writeBodies: () => {
      for (const body of bodies) writer.raw(body);
    },
  };
  const tombstone = { ...head, receiptHandles: [], runs: [receipts], omitSuccesses: true };
  const effective = bodies.map(() => ({ ok: true, effective: true }) as const);
  // The hand-written decoder of the send response also formats the message ids, which only counts against it.
  return {
    send: [
      [
        wire.SendRequestSchema,
        () => wire.encodePackedSendRequest(writer, send),
        wire.decodeSendRequest,
      ],
      [
        wire.SendResponseSchema,
        () => wire.encodePackedSendResponse(writer, sent),
        wire.decodeSendResponse,
      ],
    ],
    receive: [
      [
        wire.ReceiveRequestSchema,
        () => wire.encodeReceiveRequest(writer, receive),
        wire.decodeReceiveRequest,
      ],
      [
        wire.ReceiveResponseSchema,
        () => wire.encodePackedMessages(writer, 2, received),
        wire.decodeReceiveResponse,
      ],
    ],
    tombstone: [
      [
        wire.TombstoneRequestSchema,
        () => wire.encodeTombstoneRequest(writer, tombstone),
        wire.decodeTombstoneRequest,
      ],
      [
        wire.TombstoneResponseSchema,
        () => wire.encodeReceiptResponse(writer, effective, true),
        wire.decodeReceiptResponse,
      ],
    ],
  };
}

function handWritten([, encode, decode]: Codec): () => void {
  return () => {
    encode();
    decode(writer.take());
  };
}

/** The generated codec starts from a finished message, so the time to convert the caller's values is not counted. */
function generated([schema, encode]: Codec): () => void {
  encode();
  const message = fromBinary(schema, writer.take());
  return () => {
    writer.raw(toBinary(schema, message));
    fromBinary(schema, writer.take());
  };
}

function cpuMicrosPerCall(steps: readonly (() => void)[], calls: number): number {
  const samples = Array.from({ length: SAMPLES }, () => {
    const before = process.cpuUsage();
    for (let call = 0; call < calls; call++) for (const step of steps) step();
    const { user, system } = process.cpuUsage(before);
    return (user + system) / calls;
  });
  return median(samples);
}

for (const { name, count, totalMicros, calls } of WORKLOADS) {
  for (const [call, codecs] of Object.entries(callsOf(count))) {
    const ours = cpuMicrosPerCall(codecs.map(handWritten), calls) / count;
    const theirs = cpuMicrosPerCall(codecs.map(generated), calls) / count;
    const share = ((100 * (theirs - ours)) / totalMicros).toFixed(1);
    console.log(
      `${name} ${call}: ${ours.toFixed(3)} µs against ${theirs.toFixed(3)} µs per message, ${share} %`,
    );
  }
}
