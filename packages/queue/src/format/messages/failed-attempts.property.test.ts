/** Property tests that compare packed attempts with a plain list and its straightforward encoding. */
import { ByteReader, ByteWriter, decodeUtf8, encodeUtf8 } from "@kqueuey/base";
import fc from "fast-check";
import { expect, test } from "vitest";
import { ATTEMPTS_MAX, FAILURE_BYTES_MAX } from "../limits.ts";
import {
  type Attempt,
  countAttempts,
  decodeAttempts,
  encodeAttempts,
  isLastFailure,
  lastAttempt,
  markBeforeRedrive,
  packedBytes,
  unpackAttempts,
  withAttempt,
} from "./failed-attempts.ts";

const PIECES = [
  "a",
  "aaaaaaaa",
  "\0",
  "é",
  "Ã©",
  "…",
  "ошибка",
  "😀",
  "\ufeff",
  "\ud83d",
  "\ude00",
];
const piece = fc.oneof(fc.constantFrom(...PIECES), fc.string({ maxLength: 12 }));
const text = (maxLength: number): fc.Arbitrary<string> =>
  fc.array(piece, { maxLength, size: "max" }).map((pieces) => pieces.join(""));

/** A failure whose reason is one of a few templates with up to three edits, which may split a surrogate pair. */
const step = fc.record({
  number: fc.integer({ min: 0, max: 2 ** 31 - 1 }),
  failedAtMs: fc.integer({ min: 0, max: 2 ** 48 - 1 }),
  template: fc.nat(3),
  edits: fc.array(fc.tuple(fc.nat(260), fc.nat(20), text(3)), { maxLength: 3 }),
  isRedriven: fc.nat(7).map((drawn) => drawn === 7),
});

/** Shortens a reason to the limit, and ends it with an ellipsis if it was longer. */
function truncated(reason: string): string {
  if (encodeUtf8(reason).length <= FAILURE_BYTES_MAX) return reason;
  let kept = reason.slice(0, FAILURE_BYTES_MAX);
  while (encodeUtf8(`${kept}…`).length > FAILURE_BYTES_MAX) kept = kept.slice(0, -1);
  return `${kept}…`;
}

function encodePlainly(attempts: readonly Attempt[]): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(attempts.length);
  for (const { number, failedAtMs, failure, isBeforeRedrive } of attempts) {
    writer.u32(isBeforeRedrive ? number + 2 ** 31 : number);
    writer.u48(failedAtMs);
    writer.text(failure);
  }
  return writer.take();
}

function packed(reasons: readonly string[]): string {
  return reasons.reduce(
    (all, failure, index) => withAttempt(all, { number: index + 1, failedAtMs: 1, failure }),
    "",
  );
}

test("packed attempts keep every detail, and are the same after a checkpoint", () => {
  const templates = fc.array(text(70), { minLength: 1, maxLength: 3 });
  const steps = fc.array(step, { maxLength: 2 * ATTEMPTS_MAX, size: "max" });
  const property = fc.property(templates, steps, (reasons, failures) => {
    let attempts = "";
    let model: Attempt[] = [];
    const isLast = (failure: string): boolean => isLastFailure(attempts, failure);
    for (const { number, failedAtMs, template, edits, isRedriven } of failures) {
      let failure = reasons[template] ?? "";
      for (const [at, removed, added] of edits)
        failure = failure.slice(0, at) + added + failure.slice(at + removed);
      failure = truncated(failure);
      attempts = withAttempt(attempts, { number, failedAtMs, failure });
      // Like every command and checkpoint, the packed form has U+FFFD in place of a lone surrogate.
      const stored = decodeUtf8(encodeUtf8(failure)) ?? "";
      expect([stored, `${stored}.`, `.${stored.slice(1)}`].map(isLast)).toEqual([
        true,
        false,
        stored.startsWith("."),
      ]);
      model = [...model, { number, failedAtMs, failure: stored }].slice(-ATTEMPTS_MAX);
      if (!isRedriven) continue;
      attempts = markBeforeRedrive(attempts);
      model = model.map((attempt) => ({ ...attempt, isBeforeRedrive: true }));
    }
    expect(unpackAttempts(attempts)).toEqual(model);
    expect([lastAttempt(attempts), countAttempts(attempts)]).toEqual([model.at(-1), model.length]);
    const writer = new ByteWriter();
    encodeAttempts(writer, attempts);
    expect(writer.view().join()).toBe(encodePlainly(model).join());
    const reader = new ByteReader(writer.view());
    expect([decodeAttempts(reader), reader.ok, reader.remaining]).toEqual([attempts, true, 0]);
  });
  fc.assert(property, { numRuns: 300 });
});

const DETAIL = "no such customer; a similar object exists in test mode, but a live key was used. ";

test.each<[string, (attempt: number) => string]>([
  ["are equal and have the greatest length", () => "x".repeat(FAILURE_BYTES_MAX)],
  ["begin with an id", (attempt) => `${1_111_111 * attempt}: ${DETAIL.repeat(2)}`],
  ["are shifted and truncated", (attempt) => truncated(`${7 ** attempt} ms ${DETAIL.repeat(4)}`)],
  ["alternate", (attempt) => (attempt % 2 === 0 ? DETAIL.repeat(2) : "lease expired")],
  ["are not Latin", (attempt) => `请求 ${attempt} 失败：${"此帐户中不存在该客户。".repeat(6)}`],
])("ten reasons that %s take less than 512 bytes", (_name, reasonOf) => {
  const reasons = Array.from({ length: ATTEMPTS_MAX }, (_, attempt) => reasonOf(attempt));
  const attempts = packed(reasons);
  expect(unpackAttempts(attempts).map(({ failure }) => failure)).toEqual(reasons);
  expect(packedBytes(attempts)).toBeLessThan(512);
});

const ATTEMPT: Attempt = { number: 1, failedAtMs: 2, failure: "boom" };

test.each<[string, Uint8Array]>([
  ["too many attempts", encodePlainly(new Array<Attempt>(ATTEMPTS_MAX + 1).fill(ATTEMPT))],
  ["a long reason", encodePlainly([{ ...ATTEMPT, failure: "x".repeat(FAILURE_BYTES_MAX + 1) }])],
  ["an older reason that is not UTF-8", encodePlainly([ATTEMPT, ATTEMPT]).fill(0xff, 12, 13)],
  ["a missing byte", encodePlainly([ATTEMPT, ATTEMPT]).slice(0, -1)],
])("an encoded list with %s fails the reader", (_name, bytes) => {
  const reader = new ByteReader(bytes);
  expect([decodeAttempts(reader), reader.ok]).toEqual(["", false]);
});
