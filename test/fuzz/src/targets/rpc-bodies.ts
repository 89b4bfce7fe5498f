/** Fuzzes JSON and protobuf request bodies of the native API over HTTP, against a running node. */
import { encodeUtf8 } from "@kqueuey/base";
import { Decisions } from "../decisions.ts";
import { request } from "../http.ts";
import { numberBytes } from "../mutate.ts";
import { mutateJson } from "../mutate-json.ts";
import { QUEUE, RealNode } from "../real-node.ts";
import { type RpcSample, rpcSamples } from "../rpc-samples.ts";
import { concatBytes } from "../samples.ts";
import { ensure, type Target } from "../target.ts";

const TYPES = [
  ...["application/json", "application/proto", "application/grpc-web+proto", "application/grpc"],
  ...["text/plain", "application/connect+json", "application/json; charset=latin1"],
];
const ENCODINGS = ["", "", "", "", "gzip", "br", "identity"];
/** The input starts with three bytes that select the method, content type and encoding. The body follows. */
const HEAD_BYTES = 3;

/** The `rpc-bodies` fuzz target. */
export const rpcBodies: Target = {
  name: "rpc-bodies",
  property: "No request body of the native API causes an internal error or data loss.",
  smokeInputs: 100,
  open: async () => {
    const node = await RealNode.start();
    const methods = rpcSamples(
      QUEUE,
      await node.lease(3),
      await node.sendParent(),
      await node.selectDeadLetters(),
    );
    return {
      samples: methods.flatMap(samplesOf),
      mutate: (input, mutator) => {
        const body = input.subarray(HEAD_BYTES);
        const changed = mutator.random.chance(1, 2) ? mutateJson(body, mutator) : undefined;
        if (changed === undefined) return mutator.bytes(input);
        return concatBytes([input.subarray(0, HEAD_BYTES), changed]);
      },
      run: async (input) => {
        await sendAndCheck(node, methods, new Decisions(input));
        node.checkFaults();
      },
      close: () => node.close(),
    };
  },
};

async function sendAndCheck(
  node: RealNode,
  methods: readonly RpcSample[],
  decisions: Decisions,
): Promise<void> {
  const method = decisions.pick(methods);
  const type = decisions.pick(TYPES) ?? "";
  const encoding = decisions.pick(ENCODINGS) ?? "";
  const response = await request(node.clientPort, {
    path: `/kqueuey.v1.${method?.path}`,
    headers: encoding === "" ? { "content-type": type } : contentOf(type, encoding),
    body: decisions.rest(),
  });
  ensure(
    response.status !== 500,
    `the node responded with status 500: ${response.text.slice(0, 200)}`,
  );
  ensure(
    !response.text.includes('"INTERNAL"'),
    `the node responded with an internal error: ${response.text.slice(0, 200)}`,
  );
}

function contentOf(type: string, encoding: string): Readonly<Record<string, string>> {
  return { "content-type": type, "content-encoding": encoding };
}

function samplesOf({ body, binary }: RpcSample, index: number): readonly Uint8Array[] {
  const json = encodeUtf8(JSON.stringify(body));
  const frame = concatBytes([Uint8Array.of(0), numberBytes(binary.length, 4, "big"), binary]);
  return [
    concatBytes([Uint8Array.of(index, 0, 0), json]),
    concatBytes([Uint8Array.of(index, 1, 0), binary]),
    concatBytes([Uint8Array.of(index, 2, 0), frame]),
  ];
}
