/**
 * Builds the canonical request of AWS Signature Version 4, which is the text that a signature covers. The library that
 * the AWS SDK signs with encodes the path and the query. The headers are written here, because the library's
 * intermediate objects cost more than all the hashes of a verification.
 */
import { SignatureV4Base } from "@smithy/signature-v4";
import type { PlainRequest } from "../../http/exchange.ts";
import { decodeQuery } from "../../http/query-string.ts";
import { malformedQuery } from "./signature-error.ts";

/** Matches a header value that differs from its canonical form. */
const IRREGULAR_SPACE = /[\t\r\n]|^ | $| {2}/;

/** Returns the canonical request. `signedHeaders` must be sorted, distinct and in lower case. */
export function canonicalRequestOf(
  request: PlainRequest,
  signedHeaders: readonly string[],
  bodyHash: string,
): string {
  const { host, path } = addressOf(request);
  let lines = "";
  let names = "";
  for (const name of signedHeaders) {
    const value = name === "host" ? host : request.header(name);
    if (value === undefined) continue;
    lines += `${name}:${canonicalValueOf(value)}\n`;
    names = names === "" ? name : `${names};${name}`;
  }
  return `${request.method}\n${targets.encode(path, request.query)}\n${lines}\n${names}\n${bodyHash}`;
}

/** The host and path as the client signed them. A proxy may have changed the host and stripped a path prefix. */
function addressOf({ origin, path }: PlainRequest): {
  readonly host: string;
  readonly path: string;
} {
  const host = origin.slice(origin.indexOf("://") + 3);
  const slash = host.indexOf("/");
  if (slash < 0) return { host, path };
  return { host: host.slice(0, slash), path: host.slice(slash) + path };
}

function canonicalValueOf(value: string): string {
  if (!IRREGULAR_SPACE.test(value)) return value;
  return value.replace(/[ \t\r\n]+/g, " ").replace(/^ | $/g, "");
}

/** Exposes the signing library's encoding of a request's path and query. */
class TargetEncoder extends SignatureV4Base {
  constructor() {
    // The encoding needs no service, credentials, region or hash function, so these are placeholders.
    super({
      service: "",
      region: "",
      credentials: { accessKeyId: "", secretAccessKey: "" },
      sha256: NoHash,
    });
  }

  /** Returns the two lines of the canonical request that hold the path and the query. */
  encode(path: string, query: string): string {
    if (path === "/" && query === "") return "/\n";
    const target = {
      method: "",
      protocol: "",
      hostname: "",
      headers: {},
      path,
      query: queryOf(query),
    };
    return this.createCanonicalRequest(target, {}, "").split("\n").slice(1, 3).join("\n");
  }
}

function queryOf(query: string): Record<string, string | string[]> {
  const values = new Map<string, string[]>();
  for (const [name, value] of decodeQuery(query, malformedQuery)) {
    const known = values.get(name);
    if (known === undefined) values.set(name, [value]);
    else known.push(value);
  }
  return Object.fromEntries(values);
}

const UNEXPECTED_HASH =
  "the SigV4 library unexpectedly computed a hash for a canonical request: report this as a bug in KQueuey";

/** A placeholder for the hash that the library's constructor requires. The methods used here never call it. */
class NoHash {
  update(): void {
    throw new Error(UNEXPECTED_HASH);
  }

  digest(): Promise<Uint8Array> {
    return Promise.reject(new Error(UNEXPECTED_HASH));
  }
}

const targets = new TargetEncoder();
