/** Tests that the fast path for text metadata agrees with the general decoder, or leaves an item to it. */
import {
  decodeSendRequest,
  encodePackedSendRequest,
  MetadataReader,
  WireWriter,
} from "@kqueuey/contract";
import { expect, test } from "vitest";
import { attributeRecordOf, TextMetadataDecoder } from "./message-metadata.ts";

test.each([
  { name: "kind", type: "String", value: "new", traceHeader: "trace", isFast: true },
  { name: "kine", type: "Number.int", value: "7", traceHeader: "", isFast: true },
  { name: "kin", type: "String", value: "v".repeat(200), traceHeader: undefined, isFast: true },
  { name: "long", type: "String", value: "v".repeat(600), traceHeader: "trace", isFast: false },
  { name: "city", type: "String", value: "Köln 😀", traceHeader: "trace", isFast: false },
  { name: "raw", type: "Binary.png", value: "ascii", traceHeader: "trace", isFast: false },
  { name: "__proto__", type: "String", value: "v", traceHeader: "trace", isFast: false },
])(
  "an item with the attribute $name is decoded as it was sent",
  ({ traceHeader, isFast, ...attribute }) => {
    const writer = new WireWriter();
    encodePackedSendRequest(writer, {
      queue: "q",
      bodies: ["a", "b"],
      bodyBytes: Uint32Array.of(1, 1),
      metadata: [{ traceHeader: "é" }, { traceHeader, attributes: [attribute] }],
      omitSuccesses: true,
      requestId: "",
    });
    const column = decodeSendRequest(Buffer.from(writer.take())).packed?.metadata;
    if (column === undefined) throw new Error("the request has no metadata column");
    const [start = 0, length = 0] = column.lengths;
    const item = new MetadataReader(column.bytes, start).decodeItem(length);
    const attributes = attributeRecordOf(item.attributes, (value) => value);
    expect(String(attributes[attribute.name])).toBe(attribute.value);
    expect(new TextMetadataDecoder(column.bytes).decode(start, length)).toEqual(
      isFast ? { attributes, traceHeader } : undefined,
    );
  },
);

test.each([1, 7, 59])("items that are read in steps of %i keep their own values", (step) => {
  const values = Array.from({ length: 60 }, (_, i) => (i === 40 ? "Köln" : `${i}`.repeat(i + 1)));
  const writer = new WireWriter();
  encodePackedSendRequest(writer, {
    queue: "q",
    bodies: values.map(() => "b"),
    bodyBytes: Uint32Array.from(values, () => 1),
    metadata: values.map((value) => ({
      traceHeader: value,
      attributes: [{ name: "n", type: "String", value }],
    })),
    omitSuccesses: true,
    requestId: "",
  });
  const column = decodeSendRequest(writer.take()).packed?.metadata;
  if (column === undefined) throw new Error("the request has no metadata column");
  const decoder = new TextMetadataDecoder(column.bytes);
  for (const i of values.keys()) {
    const at = (i * step) % values.length;
    const start = column.lengths.subarray(0, at).reduce((sum, length) => sum + length, 0);
    expect(decoder.decode(start, column.lengths[at] ?? 0)).toEqual(
      at === 40 ? undefined : { attributes: { n: values[at] }, traceHeader: values[at] },
    );
  }
});
