/**
 * Parses the parameters of a Query protocol request from its form body and query string. Parameter names are dotted
 * paths ("MessageAttribute.1.Value.DataType"), which are parsed into a tree. query-members.ts reads lists and maps from
 * that tree.
 */
import type { PlainRequest } from "../../http/exchange.ts";
import { LONG_NAME_BYTES, LONG_NAMES_BYTES_MAX } from "../../http/json-size.ts";
import { decodeForm, decodeQuery } from "../../http/query-string.ts";
import { AwsError } from "./aws-error.ts";

/** "SendMessageBatchRequestEntry.1.MessageAttribute.1.Value.StringListValue.1" has seven segments. */
const SEGMENTS_MAX = 10;
/** The size of the tree. A batch of 1,000 messages with ten attributes each has about 65,000 nodes. */
const NODES_MAX = 80_000;
/** The number of items in one list or map. A batch has at most 1,000. */
const CHILDREN_MAX = 10_000;

/** One segment of the parameter names, with its value (if any) and the segments that follow it. */
export interface ParameterNode {
  value: string | undefined;
  children: Map<string, ParameterNode>;
}

/** All leaves share this map, which stays empty. A map for each would be most of the tree's cost. */
const NO_CHILDREN = new Map<string, ParameterNode>();

/** Parses a request's parameters. Those in the body take precedence over those in the query string. */
export function readParameters(request: PlainRequest): ParameterNode {
  const root = makeNode();
  const nodes = addAll(root, decodeQuery(request.query, malformed), 0);
  if (isForm(request)) addAll(root, decodeForm(request.body, malformed), nodes);
  return root;
}

/** The value of a top-level parameter. */
export function parameter(root: ParameterNode, name: string): string | undefined {
  return root.children.get(name)?.value;
}

/** The longest value that `peekParameter` returns. */
const PEEK_BYTES_MAX = 64;

/**
 * Finds a short top-level parameter without parsing the request, which is too costly before the caller has been
 * authenticated. The value is not percent-decoded.
 */
export function peekParameter(
  request: Pick<PlainRequest, "method" | "query" | "body">,
  name: string,
): string | undefined {
  const { body, query } = request;
  const inBody = isForm(request)
    ? peekForm(Buffer.from(body.buffer, body.byteOffset, body.length), name)
    : undefined;
  return inBody ?? (query === "" ? undefined : peekForm(Buffer.from(query), name));
}

function peekForm(form: Buffer, name: string): string | undefined {
  const key = `${name}=`;
  const isFirst = form.toString("latin1", 0, key.length) === key;
  const at = isFirst ? 0 : form.indexOf(`&${key}`, 0, "latin1") + 1;
  if (at === 0 && !isFirst) return undefined;
  const start = at + key.length;
  return form.toString("latin1", start, start + PEEK_BYTES_MAX).split("&", 1)[0];
}

function isForm(request: Pick<PlainRequest, "method" | "body">): boolean {
  return request.body.length > 0 && request.method !== "GET";
}

/** Adds the parameters to a tree of `nodesBefore` nodes, and returns its new size. */
function addAll(
  root: ParameterNode,
  pairs: readonly [string, string][],
  nodesBefore: number,
): number {
  let nodes = nodesBefore;
  let longNameBytes = 0;
  for (const [name, value] of pairs) {
    if (name.length > LONG_NAME_BYTES) longNameBytes += name.length;
    if (longNameBytes > LONG_NAMES_BYTES_MAX)
      throw malformed("The request has too many long names.");
    nodes += add(root, name, value);
    if (nodes > NODES_MAX) throw malformed("The request has too many parameters.");
  }
  return nodes;
}

/** Adds one parameter, and returns the number of new nodes. */
function add(root: ParameterNode, name: string, value: string): number {
  const segments = name.split(".", SEGMENTS_MAX + 1);
  if (segments.length > SEGMENTS_MAX) throw malformed("A parameter's name has too many parts.");
  let node = root;
  let added = 0;
  for (const segment of segments) {
    let child = node.children.get(segment);
    if (child === undefined) {
      if (node.children.size === CHILDREN_MAX) throw malformed("A list has too many items.");
      child = makeNode();
      if (node.children === NO_CHILDREN) node.children = new Map();
      node.children.set(segment, child);
      added += 1;
    }
    node = child;
  }
  node.value = value;
  return added;
}

function makeNode(): ParameterNode {
  return { value: undefined, children: NO_CHILDREN };
}

function malformed(message: string): AwsError {
  return new AwsError("MalformedInput", message);
}
