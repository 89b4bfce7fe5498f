/** Formats a message body as text, indented JSON or a hex dump. */
import { base64Encode } from "@bufbuild/protobuf/wire";
import { escapeDisplayControls } from "@kqueuey/contract";

/** A message body. */
export interface Body {
  /** Undefined if the body is binary. */
  readonly text: string | undefined;
  readonly bytes: Uint8Array;
}

/** The ways to display a body. */
export type BodyView = "text" | "json" | "hex";

/** Converts the `body` field of a peeked message. */
export function bodyOf(
  body:
    | { readonly case: "text"; readonly value: string }
    | { readonly case: "data"; readonly value: Uint8Array }
    | { readonly case: undefined },
): Body {
  if (body.case === "text")
    return { text: body.value, bytes: new TextEncoder().encode(body.value) };
  return { text: undefined, bytes: body.case === "data" ? body.value : new Uint8Array() };
}

/** Escapes control characters for display. That includes a carriage return, which a browser would hide or replace. */
export function withVisibleControls(text: string): string {
  return escapeDisplayControls(text).replaceAll("\r", "\\u000d");
}

/** Returns the name of the file to which a body or an attribute is downloaded. */
export function fileNameOf(name: string, { text }: Body): string {
  return `${name}.${text === undefined ? "bin" : "txt"}`;
}

/** Returns the bytes in Base64. */
export function asBase64({ bytes }: Body): string {
  return base64Encode(bytes);
}

/** Returns the body as indented JSON, or undefined if it is not a JSON object or array. */
export function asJson({ text }: Body): string | undefined {
  if (text === undefined || !/^\s*[[{]/.test(text)) return undefined;
  try {
    JSON.parse(text);
    return indent(text);
  } catch {
    return undefined;
  }
}

/** Caps the indentation: a small body of nested brackets would otherwise expand to gigabytes of spaces. */
const DEPTH_MAX = 32;

/** Changes only the whitespace between tokens, because parsing and stringifying would round large numbers. */
function indent(text: string): string {
  const tokens = text.match(/"(?:\\.|[^"\\])*"|[{}[\],:]|[^\s{}[\],:"]+/g) ?? [];
  let depth = 0;
  let out = "";
  tokens.forEach((token, at) => {
    const next = tokens[at + 1];
    const line = (): string => `\n${"  ".repeat(Math.min(depth, DEPTH_MAX))}`;
    if (token === "{" || token === "[") {
      const isEmpty = next === "}" || next === "]";
      depth += 1;
      out += isEmpty ? token : token + line();
    } else if (token === "}" || token === "]") {
      depth -= 1;
      const before = tokens[at - 1];
      out += before === "{" || before === "[" ? token : line() + token;
    } else if (token === ",") out += token + line();
    else out += token === ":" ? ": " : token;
  });
  return out;
}

const ROW_BYTES = 16;

/** Returns a hex dump with 16 bytes per line: offset, bytes and printable characters. */
export function asHex({ bytes }: Body): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += ROW_BYTES) {
    const row = [...bytes.subarray(at, at + ROW_BYTES)];
    const codes = row.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const readable = row.map((byte) =>
      byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ".",
    );
    lines.push(
      `${at.toString(16).padStart(6, "0")}  ${codes.padEnd(ROW_BYTES * 3)} ${readable.join("")}`,
    );
  }
  return lines.join("\n");
}
