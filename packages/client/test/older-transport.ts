/** Lets a test cluster appear to a client like one that has not been upgraded. */
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  beginFrame,
  decodeFrame,
  FRAME_KIND,
  type StreamWelcome,
  StreamWelcomeSchema,
  WireWriter,
} from "@kqueuey/contract";
import type { Transport } from "../src/api/transport.ts";

/** Wraps a transport so that the nodes report a lower feature level or protocol version than they have. */
export function withWelcome(
  transport: Transport,
  changes: Partial<Pick<StreamWelcome, "featureLevel" | "protocolVersion">>,
): Transport {
  const writer = new WireWriter();
  const rewrite = (bytes: Uint8Array): Uint8Array => {
    const { kind, requestId, payloadStart } = decodeFrame(bytes);
    if (kind !== FRAME_KIND.welcome) return bytes;
    const welcome = fromBinary(StreamWelcomeSchema, bytes.subarray(payloadStart));
    beginFrame(writer, { requestId, kind });
    const older = create(StreamWelcomeSchema, { ...welcome, ...changes });
    writer.raw(toBinary(StreamWelcomeSchema, older));
    return writer.take();
  };
  return {
    timers: transport.timers,
    random: () => transport.random(),
    stuckCalls: (change) => transport.stuckCalls?.(change),
    connect: (url, events) =>
      transport.connect(url, {
        opened: () => events.opened(),
        ponged: () => events.ponged(),
        closed: (reason) => events.closed(reason),
        received: (bytes) => events.received(rewrite(bytes)),
      }),
  };
}
