/** The encoding of the join token that `kqueuey cluster invite` prints: a single word that admits one node. */
import { KQueueyError } from "@kqueuey/contract";

const TOKEN_PREFIX = "kqj_";

/** The content of a join token. */
export interface Token {
  readonly clusterId: string;
  /** The invitation id. */
  readonly id: string;
  readonly secret: string;
}

/** Encodes a token as a prefix followed by base64url JSON. */
export function encodeToken({ clusterId, id, secret }: Token): string {
  return TOKEN_PREFIX + Buffer.from(JSON.stringify([clusterId, id, secret])).toString("base64url");
}

/** Decodes a token, ignoring surrounding whitespace. Throws INVALID_ARGUMENT if it is malformed. */
export function decodeToken(text: string): Token {
  const word = text.trim();
  const parts = word.startsWith(TOKEN_PREFIX) ? parse(word.slice(TOKEN_PREFIX.length)) : undefined;
  const [clusterId, id, secret] = parts ?? [];
  if (clusterId === undefined || id === undefined || secret === undefined) {
    const hint = `a token begins with ${TOKEN_PREFIX}; create one with kqueuey cluster invite`;
    throw new KQueueyError("INVALID_ARGUMENT", `the join token is incomplete or invalid: ${hint}`);
  }
  return { clusterId, id, secret };
}

function parse(text: string): readonly string[] | undefined {
  try {
    const value: unknown = JSON.parse(Buffer.from(text, "base64url").toString());
    const isToken = Array.isArray(value) && value.every((part) => typeof part === "string");
    return isToken ? value : undefined;
  } catch {
    return undefined;
  }
}
