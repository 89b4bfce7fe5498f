/** Fuzzes the WebSocket stream protocol with sequences of frames, with and without a valid hello. */

import { setImmediate as turn } from "node:timers/promises";
import { create, toBinary } from "@bufbuild/protobuf";
import {
  FRAME_KIND,
  METHOD,
  PROTOCOL_VERSION,
  STREAM_PATH,
  StreamHelloSchema,
} from "@kqueuey/contract";
import { WebSocket } from "ws";
import { Decisions } from "../decisions.ts";
import { numberBytes } from "../mutate.ts";
import { QUEUE, RealNode } from "../real-node.ts";
import { type RpcSample, rpcSamples } from "../rpc-samples.ts";
import { concatBytes } from "../samples.ts";
import { ensure, type Target } from "../target.ts";

const FRAMES_MAX = 40;
/** How long to wait for the node to close the connection before terminating it. */
const CLOSE_TIMEOUT_MS = 25;
/** The WebSocket close codes that the stream protocol allows. */
const ALLOWED_CLOSE_CODES: ReadonlySet<number> = new Set([
  1000, 1001, 1002, 1003, 1005, 1006, 1007, 1008, 1009,
]);

/** The `stream-frames` fuzz target. */
export const streamFrames: Target = {
  name: "stream-frames",
  property:
    "The node responds to stream frames or closes with a documented code, and never has an internal error.",
  smokeInputs: 40,
  open: async () => {
    const node = await RealNode.start();
    const methods = rpcSamples(QUEUE, await node.lease(3));
    return {
      samples: samplesOf(methods),
      run: async (input) => {
        await sendFrames(node, new Decisions(input));
        node.checkFaults();
      },
      close: () => node.close(),
    };
  },
};

/** The input is a sequence of frames, each with a two-byte length. The length's top bit selects a text frame. */
async function sendFrames(node: RealNode, decisions: Decisions): Promise<void> {
  const url = `${node.url.replace("http", "ws")}${STREAM_PATH}`;
  const socket = new WebSocket(url, { perMessageDeflate: false });
  const closed = new Promise<number>((resolve) => {
    socket.on("close", resolve);
    socket.on("error", () => undefined);
  });
  await new Promise((resolve) => socket.once("open", resolve));
  for (let count = 0; count < FRAMES_MAX && !decisions.empty; count++) {
    const head = decisions.byte() + decisions.byte() * 0x100;
    socket.send(decisions.take(head & 0x7fff), { binary: head < 0x8000 });
    if (count % 8 === 7) await turn();
  }
  const timer = setTimeout(() => socket.terminate(), CLOSE_TIMEOUT_MS);
  const code = await closed;
  clearTimeout(timer);
  ensure(ALLOWED_CLOSE_CODES.has(code), `the stream was closed with the unexpected code ${code}`);
}

function samplesOf(methods: readonly RpcSample[]): readonly Uint8Array[] {
  const hello = framed(frame({ requestId: 0, kind: FRAME_KIND.hello, method: 0 }, helloPayload()));
  const requests = methods.map(({ method, binary }, i) =>
    framed(frame({ requestId: i + 1, kind: FRAME_KIND.request, method }, binary)),
  );
  const cancel = frame({ requestId: 1, kind: FRAME_KIND.cancel, method: 0 }, new Uint8Array(0));
  const unknown = frame({ requestId: 9, kind: FRAME_KIND.request, method: 99 }, helloPayload());
  const response = frame({ requestId: 9, kind: FRAME_KIND.response, method: METHOD.send }, cancel);
  return [
    ...requests.map((request) => concatBytes([hello, request])),
    concatBytes([hello, ...requests, framed(cancel), framed(unknown)]),
    concatBytes([hello, framed(response)]),
    concatBytes([hello, hello]),
    concatBytes(requests),
  ];
}

function helloPayload(): Uint8Array {
  const hello = create(StreamHelloSchema, {
    protocolVersion: PROTOCOL_VERSION,
    protocolVersionMin: 1,
  });
  return toBinary(StreamHelloSchema, hello);
}

function frame(
  head: { readonly requestId: number; readonly kind: number; readonly method: number },
  payload: Uint8Array,
): Uint8Array {
  const id = numberBytes(head.requestId, 4, "little");
  return concatBytes([id, Uint8Array.of(head.kind, head.method, 0, 0), payload]);
}

function framed(bytes: Uint8Array): Uint8Array {
  return concatBytes([numberBytes(bytes.length, 2, "little"), bytes]);
}
