/** Tests of the error table, `KQueueyError` and the wire encoding of errors. */
import { toBinary } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import {
  decodeErrorPayload,
  encodeErrorPayload,
  errorFromDetail,
  errorToDetail,
} from "./error-detail.ts";
import { ERRORS, type ErrorCode, isErrorCode, KQueueyError } from "./errors.ts";
import { ErrorDetailSchema } from "./gen/kqueuey/v1/error_pb.ts";
import { WireWriter } from "./wire/writer.ts";

const codes = Object.keys(ERRORS) as ErrorCode[];

describe("the error table", () => {
  test.each(codes)(
    "%s has an HTTP error status and a description that ends with a full stop",
    (code) => {
      const spec = ERRORS[code];
      expect(spec.http).toBeGreaterThanOrEqual(400);
      expect(spec.http).toBeLessThan(600);
      expect(spec.doc).toMatch(/\.$/);
    },
  );

  test("isErrorCode rejects unknown codes and the property names of Object.prototype", () => {
    expect(isErrorCode("NO_SUCH_CODE")).toBe(false);
    expect(isErrorCode("constructor")).toBe(false);
    expect(isErrorCode("__proto__")).toBe(false);
  });
});

describe("KQueueyError", () => {
  test("KQueueyError.from returns a KQueueyError unchanged and wraps anything else as INTERNAL", () => {
    const error = new KQueueyError("THROTTLED", "slow down");
    expect(KQueueyError.from(error)).toBe(error);
    const cause = new TypeError("boom");
    expect(KQueueyError.from(cause)).toMatchObject({ code: "INTERNAL", message: "boom", cause });
    expect(KQueueyError.from("text")).toMatchObject({ code: "INTERNAL", message: "text" });
  });

  test("KQueueyError.is recognises an error created by another copy of the package", () => {
    const foreign = Object.assign(new Error("x"), { name: "KQueueyError", code: "THROTTLED" });
    expect(KQueueyError.is(foreign)).toBe(true);
    expect(KQueueyError.is(Object.assign(foreign, { code: "NO_SUCH_CODE" }))).toBe(false);
    expect(KQueueyError.is({ name: "KQueueyError", code: "THROTTLED" })).toBe(false);
  });
});

describe("errors on the wire", () => {
  test.each(codes)("%s round-trips with its details", (code) => {
    const details = { queue: "orders", count: 3, retryAfterMs: 120, leaderUrl: "http://b:9324" };
    const error = new KQueueyError(code, "what was wrong", { details });
    const arrived = { code, message: "what was wrong", details: { ...details, count: "3" } };
    expect(decodeErrorPayload(encodeErrorPayload(error))).toMatchObject(arrived);
  });

  test("details arrive as strings, except retryAfterMs, which is rounded up", () => {
    const error = new KQueueyError("THROTTLED", "später", {
      details: { a: "x", b: true, retryAfterMs: 0.2 },
    });
    expect(decodeErrorPayload(encodeErrorPayload(error))).toMatchObject({
      code: "THROTTLED",
      message: "später",
      details: { a: "x", b: "true", retryAfterMs: 1 },
    });
  });

  test("a truncated error payload throws MALFORMED_REQUEST", () => {
    const truncated = Uint8Array.of(0x0a, 5, 1);
    expect(() => decodeErrorPayload(truncated)).toThrow(
      expect.objectContaining({ code: "MALFORMED_REQUEST" }),
    );
  });

  test("an error code from a newer version is preserved in the details", () => {
    const detail = errorToDetail(new KQueueyError("UNAVAILABLE", "m"));
    detail.code = "FROM_THE_FUTURE";
    expect(errorFromDetail(detail)).toMatchObject({
      code: "UNAVAILABLE",
      details: { code: "FROM_THE_FUTURE" },
    });
    detail.retryable = false;
    expect(decodeErrorPayload(toBinary(ErrorDetailSchema, detail))).toMatchObject({
      code: "INTERNAL",
      details: { code: "FROM_THE_FUTURE" },
    });
  });

  test("a detail named __proto__ does not change the prototype of the details", () => {
    const writer = new WireWriter();
    const mark = writer.begin(3, 20);
    writer.textField(1, "__proto__");
    writer.textField(2, "x");
    writer.end(mark);
    const { details } = decodeErrorPayload(writer.take());
    expect(Object.getPrototypeOf(details)).toBe(Object.prototype);
  });
});
