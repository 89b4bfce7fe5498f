/** A strict, bounded decoder for query strings and form bodies. Unlike `URLSearchParams`, it rejects invalid UTF-8. */
import { decodeUtf8 } from "@kqueuey/base";

/** The largest valid request, an SQS batch of 1,000 messages with ten attributes each, has about 35,000 parameters. */
const PARAMETERS_MAX = 65_536;

type CreateError = (message: string) => Error;

/** Decodes a query string into name-value pairs, in order. Invalid input throws the result of `malformed`. */
export function decodeQuery(query: string, malformed: CreateError): [string, string][] {
  return query === "" ? [] : decodePairs(query.replaceAll("+", " "), malformed);
}

/** Decodes a form body in the same way. */
export function decodeForm(body: Uint8Array, malformed: CreateError): [string, string][] {
  const text = decodeUtf8(withSpaces(body));
  if (text === undefined) throw malformed("The body is not valid UTF-8.");
  return decodePairs(text, malformed);
}

function decodePairs(query: string, malformed: CreateError): [string, string][] {
  const pairs: [string, string][] = [];
  let from = 0;
  for (let count = 0; from < query.length; count++) {
    if (count === PARAMETERS_MAX) throw malformed("The request has too many parameters.");
    const end = query.indexOf("&", from);
    const pair = query.slice(from, end < 0 ? query.length : end);
    from = end < 0 ? query.length : end + 1;
    if (pair === "") continue;
    const equals = pair.indexOf("=");
    const name = equals < 0 ? pair : pair.slice(0, equals);
    pairs.push([
      decode(name, malformed),
      equals < 0 ? "" : decode(pair.slice(equals + 1), malformed),
    ]);
  }
  return pairs;
}

function decode(text: string, malformed: CreateError): string {
  if (!text.includes("%")) return text;
  try {
    return decodeURIComponent(text);
  } catch {
    throw malformed("A parameter is not percent-encoded UTF-8.");
  }
}

const PLUS = 0x2b;
const SPACE = 0x20;

/** Replaces each plus sign with a space. `replaceAll` allocates for every match, which is too slow for a long text. */
function withSpaces(body: Uint8Array): Uint8Array {
  const first = body.indexOf(PLUS);
  if (first < 0) return body;
  // The original bytes are still needed to verify the request's signature.
  const bytes = Buffer.from(body);
  for (let at = first; at < bytes.length; at++) if (bytes[at] === PLUS) bytes[at] = SPACE;
  return bytes;
}
