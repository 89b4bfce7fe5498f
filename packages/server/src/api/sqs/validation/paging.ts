/** Pagination of queue lists: reads the page parameters of a request and creates the token for the next page. */
import { decodeUtf8, encodeUtf8 } from "@kqueuey/base";
import { AwsError } from "../../aws/aws-error.ts";
import { decodeBase64, encodeBase64 } from "../../aws/base64.ts";
import { type Members, optionalInteger, optionalString } from "../../aws/input.ts";
import { isFifoQueueName, isQueueName } from "../queue-url.ts";

const PAGE_MAX = 1_000;

/** The page that a request selects. */
export interface PageRequest {
  /** The maximum number of names on the page. */
  readonly limit: number;
  /** The page starts after this name. It is "" for the first page. */
  readonly after: string;
  /** Whether to return a `NextToken`, which SQS does only if the request has `MaxResults`. */
  readonly wantsToken: boolean;
}

/** Reads `MaxResults` and `NextToken`. Throws InvalidParameterValue. */
export function readPage(input: Members): PageRequest {
  const maxResults = optionalInteger(input, "MaxResults");
  if (maxResults !== undefined && (maxResults < 1 || maxResults > PAGE_MAX)) {
    throw new AwsError(
      "InvalidParameterValue",
      `Value for parameter MaxResults is invalid. Reason: MaxResults must be an integer between 1 and ${PAGE_MAX}.`,
    );
  }
  return {
    limit: maxResults ?? PAGE_MAX,
    after: readToken(input),
    wantsToken: maxResults !== undefined,
  };
}

/**
 * Truncates `names` to the page and adds a token if there are more. The caller must fetch one name beyond the limit.
 */
export function toPage(
  names: readonly string[],
  page: PageRequest,
): { readonly names: readonly string[]; readonly token: Members } {
  const pageNames = names.slice(0, page.limit);
  const last = pageNames.at(-1);
  const more = page.wantsToken && names.length > page.limit && last !== undefined;
  return { names: pageNames, token: more ? { NextToken: encodeBase64(encodeUtf8(last)) } : {} };
}

function readToken(input: Members): string {
  const token = optionalString(input, "NextToken") ?? "";
  if (token === "") return "";
  const bytes = decodeBase64(token);
  const name = bytes === undefined ? undefined : decodeUtf8(bytes);
  if (name === undefined || !(isQueueName(name) || isFifoQueueName(name))) {
    throw new AwsError("InvalidParameterValue", "Invalid or expired next token.");
  }
  return name;
}
