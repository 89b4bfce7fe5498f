/** Property tests of the hand-written encoders of completions against protobuf-es. */
import { create } from "@bufbuild/protobuf";
import fc from "fast-check";
import { test } from "vitest";
import { data, expectSame, text, writer, written } from "../../test/wire-fixture.ts";
import { CompleteBatchRequestSchema, CompleteRequestSchema } from "../gen/kqueuey/v1/jobs_pb.ts";
import { encodeCompleteBatchRequest, encodeCompleteRequest } from "./completions.ts";

const anyResult = fc.oneof(
  fc.constant({ case: undefined }),
  text.map((value) => ({ case: "text", value }) as const),
  data.map((value) => ({ case: "data", value }) as const),
  text.map((value) => ({ case: "omissionReason", value }) as const),
);

test("both requests encode a result or the reason for its omission", () => {
  fc.assert(
    fc.property(text, text, text, anyResult, (queue, receiptHandle, requestId, result) => {
      const entry = { receiptHandle, requestId, result };
      const completion = {
        ...entry,
        result: result.case === "text" || result.case === "data" ? result.value : undefined,
        omissionReason: result.case === "omissionReason" ? result.value : undefined,
        followUps: [],
      };
      expectSame(
        CompleteRequestSchema,
        written(() => encodeCompleteRequest(writer, queue, completion)),
        create(CompleteRequestSchema, { queue, ...entry }),
      );
      expectSame(
        CompleteBatchRequestSchema,
        written(() => encodeCompleteBatchRequest(writer, queue, [completion, completion])),
        create(CompleteBatchRequestSchema, { queue, entries: [entry, entry] }),
      );
    }),
  );
});
