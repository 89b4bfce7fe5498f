/** Tests that a search finds a text under any stack of encodings, and otherwise reports what it could not read. */
import { createHash } from "node:crypto";
import { brotliCompressSync, deflateSync, gzipSync } from "node:zlib";
import fc from "fast-check";
import { expect, test } from "vitest";
import {
  DECODING_WORK_MAX,
  DecodingSearch,
  INFLATED_BYTES_MAX,
  LAYERS_MAX,
} from "./decoding-search.ts";

const RUNS = { seed: 20_270_101, numRuns: 500 };
const RANDOM = createHash("sha512").update("random").digest();

function search(body: string | Uint8Array, wanted: string): "found" | "absent" | "undecoded" {
  const decoding = new DecodingSearch(wanted);
  const isFound = decoding.isIn(Buffer.from(body));
  expect(decoding.work).toBeLessThan(DECODING_WORK_MAX + 2 * INFLATED_BYTES_MAX);
  if (isFound) return "found";
  return decoding.hasUndecoded ? "undecoded" : "absent";
}

const base64 = (value: string | Uint8Array): string => Buffer.from(value).toString("base64");
const json = (text: string, escaped: RegExp): string =>
  JSON.stringify({ field: text }).replace(
    escaped,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
const python = (text: string): string => json(text, /[^ -~]/g);

const ENCODERS: Readonly<Record<string, (text: string) => string>> = {
  python,
  php: (text) => python(text).replaceAll("/", "\\/"),
  go: (text) => json(text, /[&<>]/g),
  gson: (text) => json(text, /[&<>=']/g),
  dotnet: (text) => json(text, /[&<>+']|[^ -~]/g),
  sns: (text) => JSON.stringify({ Message: text, Signature: base64(RANDOM) }),
  celery: (text) => base64(JSON.stringify({ body: base64(python(text)) })),
  symfony: (text) => `s:${text.length}:"${text}";`.replace(/["'\\]/g, "\\$&"),
  ruby: (text) => base64(python(text)).replace(/.{1,60}/g, "$&\n"),
  urlSafe: (text) => Buffer.from(python(text)).toString("base64url"),
  gzip: (text) => base64(gzipSync(text)),
  zlib: (text) => base64(deflateSync(text)),
  url: (text) => `q=${encodeURIComponent(text)}`,
  xml: (text) =>
    `<a>${text.replaceAll("&", "&amp;").replace(/[<"]|[^ -~]/gu, (each) => `&#${each.codePointAt(0)};`)}</a>`,
};
const stacks = fc.array(fc.constantFrom(...Object.keys(ENCODERS)), { maxLength: 3 });
const encode = (text: string, stack: readonly string[]): string =>
  stack.reduce((inner, name) => ENCODERS[name]?.(inner) ?? inner, text);
const texts = fc.string({
  unit: fc.constantFrom(..."anZ4üÉΣ東 /&<\"'\\%+=\n".split(""), "😀", "\\u0041", "%41", "&lt;"),
  minLength: 1,
});

test("a text is found under any stack of encodings", () => {
  const property = fc.property(texts, texts, stacks, (wanted, other, stack) => {
    expect(search(encode(other + wanted + other, stack), wanted)).toBe("found");
  });
  fc.assert(property, RUNS);
});

test("a text that is not in a readable body is reported as absent", () => {
  const property = fc.property(stacks, (stack) => {
    expect(search(encode("R&D in Zürich, INV/2026/0042", stack), "Genève")).toBe("absent");
  });
  fc.assert(property, RUNS);
});

test("a truncated or corrupt body causes neither an error nor a match", () => {
  const property = fc.property(
    texts,
    stacks,
    fc.nat(),
    fc.uint8Array(),
    (text, stack, at, tail) => {
      const body = Buffer.from(encode(text, stack));
      expect(search(Buffer.concat([body.subarray(0, at % body.length), tail]), "Genève")).not.toBe(
        "found",
      );
    },
  );
  fc.assert(property, RUNS);
});

test.each([
  ["an S3 event", '{"key":"in+Z%C3%BCrich.pdf"}'],
  ["YAML", 'city: "in Z\\xFCrich \\UFFFFFFFF"'],
  ["decomposed Unicode", "in Zu\u0308rich"],
  ["Latin-1", Buffer.from("in Zürich", "latin1")],
  ["hexadecimal text", python(Buffer.from("in Zürich").toString("hex"))],
  ["UTF-16", Buffer.from("in Zürich", "utf16le")],
  ["Protobuf in Base64", base64("\b\u0001\u0012\nin Zürich")],
  ["truncated gzip", gzipSync(`in Zürich ${base64(RANDOM)}`).subarray(0, -20)],
])("a text is found in %s", (_, body) => {
  expect(search(body, "IN ZÜRICH")).toBe("found");
});

test.each([
  ["a Protobuf number", Uint8Array.of(8, 0xe7, 0x24)],
  ["an encrypted field", python(base64(RANDOM))],
  ["Brotli", base64(brotliCompressSync("order 4711 ".repeat(50)))],
  ["a pointer to S3", '["software.amazon.payloadoffloading.PayloadS3Pointer",{"s3Key":"a"}]'],
  ["a value that needs too much work", `${base64(gzipSync(" ".repeat(100_000)))} `.repeat(50)],
])("%s is reported as undecoded", (_, body) => {
  expect(search(body, "4711")).toBe("undecoded");
});

test("a named character of HTML is reported if it may be part of the text", () => {
  expect(search("Z&uuml;rich", "Zürich")).toBe("undecoded");
  expect(search("Z&uuml;rich", "Basel")).toBe("absent");
});

test("a hexadecimal body of the largest size is searched", () => {
  expect(search(Buffer.from("Basel".padStart(524_288)).toString("hex"), "Basel")).toBe("found");
});

test.each([
  ["İSTANBUL", "istanbul"],
  ["STRASSE", "straße"],
  ["IŞIK", "ışık"],
])("%s and %s find each other", (upper, lower) => {
  expect([search(upper, lower), search(lower, upper)]).toEqual(["found", "found"]);
});

test("ids, hashes and class names are not reported as undecoded", () => {
  const values = [
    "3F2B8C1E-9D4A-4C6B-8E21-5A7F0C9D1B34",
    "pi_3MtwBwLkdIwHu7ix28a3tqPa",
    RANDOM.toString("hex"),
    "com/example/billing/SendInvoiceReminderToCustomerJob",
    "https://example.com/?Action=Unsubscribe&SubscriptionArn=a",
  ];
  expect(search(JSON.stringify(values), "Genève")).toBe("absent");
});

test("a search decodes up to its limits on layers and size, and reports what exceeds them", () => {
  const nested = (layers: number): string => `R%${"25".repeat(layers - 1)}26D`;
  expect(search(nested(LAYERS_MAX), "R&D")).toBe("found");
  expect(search(nested(LAYERS_MAX + 1), "R&D")).toBe("undecoded");
  expect(search(gzipSync("R&D".padStart(INFLATED_BYTES_MAX)), "R&D")).toBe("found");
  expect(search(gzipSync("R&D".padStart(INFLATED_BYTES_MAX + 1)), "R&D")).toBe("undecoded");
});
