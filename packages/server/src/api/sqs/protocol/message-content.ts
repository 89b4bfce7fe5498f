/**
 * Converts a message's body and attributes to what an SQS consumer can receive, without losing a byte. The native API
 * can send bytes that are not UTF-8, and characters that the XML of the Query protocol forbids.
 */
import { decodeUtf8, encodeUtf8 } from "@kqueuey/base";
import { BODY_ENCODING_ATTRIBUTE } from "@kqueuey/contract";
import type { MessageAttribute } from "../../../broker/broker.ts";
import { encodeBase64 } from "../../aws/base64.ts";
import { hasAllowedCharacters } from "../../aws/characters.ts";
import { replaceForbidden } from "../../aws/xml.ts";
import { isBinary } from "./message-digest.ts";

/** A message as an SQS consumer receives it. */
export interface SqsContent {
  readonly body: string;
  /** Whether `body` is the stored body in base64. */
  readonly isEncoded: boolean;
  readonly attributes: readonly MessageAttribute[];
}

const BASE64_MARK: MessageAttribute = {
  name: BODY_ENCODING_ATTRIBUTE,
  type: "String",
  value: encodeUtf8("base64"),
};

/**
 * Returns the content for a consumer that has asked for `attributes`. A body that the format cannot carry is encoded in
 * base64. An attribute says so even if the consumer has not asked for it, because the body would be misread without it.
 */
export function sqsContentOf(
  body: Uint8Array,
  attributes: readonly MessageAttribute[],
  format: "json" | "xml",
): SqsContent {
  const carried = attributes.map((attribute) => carriedAttribute(attribute, format));
  const text = textOf(body, format);
  if (text !== undefined) return { body: text, isEncoded: false, attributes: carried };
  const others = carried.filter(({ name }) => name !== BASE64_MARK.name);
  return { body: encodeBase64(body), isEncoded: true, attributes: [...others, BASE64_MARK] };
}

/** A text attribute that the format cannot carry becomes a binary one, with a type such as `Binary.String`. */
function carriedAttribute(
  { name, type, value }: MessageAttribute,
  format: "json" | "xml",
): MessageAttribute {
  const label = format === "json" ? type : replaceForbidden(type);
  const isCarried = isBinary(type) || textOf(value, format) !== undefined;
  return { name, type: isCarried ? label : `Binary.${label}`, value };
}

function textOf(bytes: Uint8Array, format: "json" | "xml"): string | undefined {
  const text = decodeUtf8(bytes);
  return text !== undefined && (format === "json" || hasAllowedCharacters(text)) ? text : undefined;
}
