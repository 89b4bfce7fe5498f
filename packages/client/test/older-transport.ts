/** Lets a test cluster appear to a client like one that has not been upgraded. */
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  beginFrame,
  decodeFrame,
  FRAME_KIND,
  StreamWelcomeSchema,
  WireWriter,
} from "@kqueuey/contract";
import type { Transport } from "../src/api/transport.ts";

/** Wraps a transport so that the nodes report a lower feature level than they have. */
export function atFeatureLevel(transport: Transport, featureLevel: number): Transport {
  const writer = new WireWriter();
  const withLevel = (bytes: Uint8Array): Uint8Array => {
    const { kind, requestId, payloadStart } = decodeFrame(bytes);
    if (kind !== FRAME_KIND.welcome) return bytes;
    const welcome = fromBinary(StreamWelcomeSchema, bytes.subarray(payloadStart));
    beginFrame(writer, { requestId, kind });
    const older = create(StreamWelcomeSchema, { ...welcome, featureLevel });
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
        received: (bytes) => events.received(withLevel(bytes)),
      }),
  };
}
