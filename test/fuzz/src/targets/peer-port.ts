/** Fuzzes the peer port with raw bytes, with and without a valid handshake. */
import { createHash } from "node:crypto";
import { incarnation, nodeId } from "@kqueuey/base";
import { encodeHello } from "../../../../packages/server/src/transport/handshake.ts";
import { RealNode } from "../real-node.ts";
import { concatBytes } from "../samples.ts";
import type { Target } from "../target.ts";
import { sendRawBytes } from "./client-port.ts";

/** The default cluster id. */
const CLUSTER_ID = "kqueuey";

/** The `peer-port` fuzz target. */
export const peerPort: Target = {
  name: "peer-port",
  property: "The peer port rejects any input from a non-member, and the node loses no data.",
  smokeInputs: 40,
  open: async () => {
    const node = await RealNode.start();
    return {
      samples: samples(),
      run: async (input) => {
        await sendRawBytes(node.peerPort, input);
        node.checkFaults();
      },
      close: () => node.close(),
    };
  },
};

function samples(): readonly Uint8Array[] {
  const clusterId = createHash("sha256").update(CLUSTER_ID).digest().subarray(0, 16);
  const hello = {
    protocol: 1,
    clusterId,
    from: nodeId(2),
    to: nodeId(1),
    incarnation: incarnation(1),
    channel: "main",
    nonce: 77,
  } as const;
  const frame = concatBytes([Uint8Array.of(3, 0, 0, 0), Uint8Array.of(4, 1, 2)]);
  return [
    encodeHello(hello),
    encodeHello({ ...hello, from: nodeId(1) }),
    encodeHello({ ...hello, channel: "bulk", clusterId: new Uint8Array(16) }),
    concatBytes([encodeHello(hello), frame, frame]),
    Uint8Array.of(255, 255, 255, 255),
  ];
}
