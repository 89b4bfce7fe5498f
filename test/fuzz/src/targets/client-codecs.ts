/** Differential fuzzing of the stream protocol's hand-written codecs against the codecs generated from the schema. */

import { isDeepStrictEqual } from "node:util";
import { type DescMessage, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  decodeFrame,
  decodeReceiptResponse,
  decodeReceiveRequest,
  decodeReceiveResponse,
  decodeReleaseRequest,
  decodeSendRequest,
  decodeSendResponse,
  decodeTombstoneRequest,
  KQueueyError,
  ReceiveRequestSchema,
  ReleaseRequestSchema,
  SendRequestSchema,
  TombstoneRequestSchema,
} from "@kqueuey/contract";
import { rpcSamples } from "../rpc-samples.ts";
import { ensure, type Target } from "../target.ts";

interface Codec {
  readonly what: string;
  readonly schema: DescMessage | undefined;
  decode(bytes: Uint8Array): unknown;
}

const CODECS: readonly Codec[] = [
  { what: "send", schema: SendRequestSchema, decode: decodeSendRequest },
  { what: "receive", schema: ReceiveRequestSchema, decode: decodeReceiveRequest },
  { what: "tombstone", schema: TombstoneRequestSchema, decode: decodeTombstoneRequest },
  { what: "release", schema: ReleaseRequestSchema, decode: decodeReleaseRequest },
  { what: "send response", schema: undefined, decode: decodeSendResponse },
  { what: "receive response", schema: undefined, decode: decodeReceiveResponse },
  { what: "receipt response", schema: undefined, decode: decodeReceiptResponse },
  { what: "frame", schema: undefined, decode: decodeFrame },
];

/** The `client-codecs` fuzz target. */
export const clientCodecs: Target = {
  name: "client-codecs",
  property:
    "The hand-written codecs throw only MALFORMED_REQUEST, and they agree with the generated codecs.",
  smokeInputs: 2_000,
  open: () => ({
    samples: rpcSamples("orders", ["receipt-1", "receipt-2"]).map(({ binary }) => binary),
    run: (input) => {
      for (const codec of CODECS) check(codec, input);
    },
  }),
};

function check({ what, schema, decode }: Codec, input: Uint8Array): void {
  const ours = attempt(() => decode(input));
  if (schema === undefined || ours.error !== undefined) return;
  // The generated codec must accept whatever ours accepts, and its re-encoding must decode to the same value.
  const theirs = attempt(() => toBinary(schema, fromBinary(schema, input)));
  ensure(
    theirs.error === undefined,
    `the generated codec rejects a ${what} request that ours accepts: ${theirs.error?.message}`,
  );
  const again = attempt(() => decode(theirs.value ?? input));
  ensure(
    isDeepStrictEqual(again.value, ours.value),
    `the two codecs decode a ${what} request differently`,
  );
}

/** Returns an expected decoding error as a value, and rethrows any other error. */
function attempt<T>(work: () => T): { readonly value?: T; readonly error?: Error } {
  try {
    return { value: work() };
  } catch (error) {
    if (error instanceof KQueueyError && error.code === "MALFORMED_REQUEST") return { error };
    if (error instanceof Error && !(error instanceof KQueueyError)) {
      // The generated decoder throws plain errors. The hand-written one must not.
      if (/bufbuild/.test(error.stack ?? "") && !/\/contract\/src\/wire\//.test(error.stack ?? ""))
        return { error };
    }
    throw error;
  }
}
