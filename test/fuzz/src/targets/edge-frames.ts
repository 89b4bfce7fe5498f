/** Fuzzes the decoders of the calls and replies on the pipe between a node and an edge. */
import { isDeepStrictEqual } from "node:util";
import { ByteReader, type ByteWriter, groupId } from "@kqueuey/base";
import { encoded } from "../../../../packages/queue/test/group-commands.ts";
import {
  readCall,
  readReplyFrame,
  type Ticket,
  writeCall,
  writeReplyFrame,
} from "../../../../packages/server/src/edge/call-frames.ts";
import { engineReplies, engineRequests } from "../samples.ts";
import { ensure, type Target } from "../target.ts";

const TICKET: Ticket = {
  number: 3,
  method: "send",
  queue: "orders",
  bytes: 100,
  principal: "key",
  secret: "secret",
  from: "127.0.0.1",
  callId: "call",
  isOpening: true,
  isFirstTry: true,
  isEncrypted: true,
};

/** The `edge-frames` fuzz target. */
export const edgeFrames: Target = {
  name: "edge-frames",
  property:
    "No decoder of an edge's calls and replies throws, and every accepted value survives an encoding round trip.",
  smokeInputs: 3_000,
  open: () => ({
    samples: samples(),
    run(input) {
      checkRoundTrip(input, readCall, writeCall);
      checkRoundTrip(input, readReplyFrame, writeReplyFrame);
    },
  }),
};

function checkRoundTrip<T>(
  input: Uint8Array,
  read: (reader: ByteReader) => T | undefined,
  write: (writer: ByteWriter, value: T) => void,
): void {
  const first = read(new ByteReader(input));
  if (first === undefined) return;
  const second = read(new ByteReader(encoded((writer) => write(writer, first))));
  ensure(
    isDeepStrictEqual(first, second),
    `the result of ${read.name} changed in an encoding round trip`,
  );
}

function samples(): readonly Uint8Array[] {
  const calls = engineRequests().map((request, serial) => {
    const ticket = serial % 4 === 3 ? undefined : TICKET;
    return encoded((writer) => writeCall(writer, { serial, group: groupId(1), ticket, request }));
  });
  const replies = engineReplies().map((reply, serial) =>
    encoded((writer) => writeReplyFrame(writer, { serial, reply, isHeld: serial % 2 === 0 })),
  );
  return [...calls, ...replies];
}
