/**
 * Makes calls through each of a node's APIs, with or without an access key, and classifies the responses for access
 * control tests.
 */
import { create, type DescMethod, fromJson, type JsonObject, toBinary } from "@bufbuild/protobuf";
import {
  authorizationOf,
  beginFrame,
  ClusterService,
  decodeErrorPayload,
  decodeFrame,
  descriptorOf,
  FRAME_KIND,
  InspectService,
  JobService,
  METHOD,
  type MethodName,
  PROTOCOL_VERSION,
  QueueService,
  STREAM_PATH,
  StreamHelloSchema,
  TopicService,
  WireWriter,
} from "@kqueuey/contract";
import { WebSocket } from "ws";
import { formatAmzDate } from "../../src/auth/sigv4/signature.ts";
import { signHeader } from "../sqs/request-signer.ts";

/** How access control treated a call. `allowed` covers every other response, including unrelated errors. */
export type AccessOutcome = "unauthenticated" | "denied" | "throttled" | "allowed";

export interface TestKey {
  readonly id: string;
  readonly secret: string;
}

/** Makes one specific call through one specific API. */
export type ApiCall = (url: string, key: TestKey | undefined) => Promise<AccessOutcome>;

/** An SQS call over the JSON protocol, signed `agoMs` in the past. */
export function sqsJson(
  action: string,
  input: JsonObject,
  { agoMs = 0 }: { readonly agoMs?: number } = {},
): ApiCall {
  const type = "application/x-amz-json-1.0";
  return (url, key) =>
    callAws(url, key, {
      headers: { "content-type": type, "x-amz-target": `AmazonSQS.${action}` },
      body: JSON.stringify(input),
      agoMs,
    });
}

export function sqsQuery(action: string, input: JsonObject): ApiCall {
  const form = new URLSearchParams({ Action: action, Version: "2012-11-05" });
  for (const [name, value] of Object.entries(input)) addMembers(form, name, value);
  const type = "application/x-www-form-urlencoded";
  return (url, key) =>
    callAws(url, key, { headers: { "content-type": type }, body: form.toString() });
}

/** An SNS call. The input has the names of the Query protocol, such as `Tags.member.1.Key`. */
export function sns(action: string, input: JsonObject): ApiCall {
  const form = new URLSearchParams({ Action: action, Version: "2010-03-31" });
  for (const [name, value] of Object.entries(input)) addMembers(form, name, value);
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  return (url, key) => callAws(url, key, { headers, body: form.toString(), service: "sns" });
}

/** Adds a member in the Query protocol's form: `Name.1` for lists, and `Name.1.Name` with `Name.1.Value` for maps. */
function addMembers(form: URLSearchParams, name: string, value: unknown): void {
  if (typeof value !== "object" || value === null) {
    form.set(name, String(value));
    return;
  }
  const singular = QUERY_NAMES[name] ?? name;
  if (!Array.isArray(value)) {
    const isTag = singular === "Tag";
    for (const [at, [key, member]] of Object.entries(value).entries()) {
      form.set(`${singular}.${at + 1}.${isTag ? "Key" : "Name"}`, key);
      form.set(`${singular}.${at + 1}.Value`, String(member));
    }
    return;
  }
  for (const [at, member] of value.entries()) {
    if (typeof member !== "object" || member === null) form.set(`${singular}.${at + 1}`, member);
    else
      for (const [key, field] of Object.entries(member))
        form.set(`${singular}.${at + 1}.${key}`, String(field));
  }
}

const QUERY_NAMES: Readonly<Record<string, string>> = {
  AWSAccountIds: "AWSAccountId",
  Actions: "ActionName",
  Attributes: "Attribute",
  TagKeys: "TagKey",
  Tags: "Tag",
};

async function callAws(
  url: string,
  key: TestKey | undefined,
  request: {
    readonly headers: Readonly<Record<string, string>>;
    readonly body: string;
    readonly agoMs?: number;
    readonly service?: string;
  },
): Promise<AccessOutcome> {
  const date = formatAmzDate(Date.now() - (request.agoMs ?? 0));
  const headers = { ...request.headers, host: new URL(url).host, "x-amz-date": date };
  const signed = { method: "POST", path: "/", query: [], headers, body: request.body };
  const authorization =
    key === undefined
      ? {}
      : {
          authorization: signHeader(signed, {
            accessKeyId: key.id,
            secret: key.secret,
            date,
            service: request.service ?? "sqs",
            signedHeaders: Object.keys(headers),
          }),
        };
  const response = await fetch(`${url}/`, {
    method: "POST",
    headers: { ...headers, ...authorization },
    body: request.body,
  });
  const text = await response.text();
  if (/UnrecognizedClient|InvalidClientTokenId|Signature/.test(text)) return "unauthenticated";
  if (/RequestThrottled|Throttling/.test(text)) return "throttled";
  if (!/AccessDenied|AuthorizationError/.test(text)) return "allowed";
  return /The access key/.test(text) ? "denied" : "unauthenticated";
}

export function connect(name: MethodName, body: JsonObject): ApiCall {
  const { parent, name: method } = descriptorOf(name);
  return (url, key) => callHttp(`${url}/${parent.typeName}/${method}`, key, JSON.stringify(body));
}

const SCHEMA_METHODS = [
  QueueService,
  JobService,
  TopicService,
  InspectService,
  ClusterService,
].flatMap((service): readonly DescMethod[] => service.methods);

/** The URL path of the native method with this name in the schema, such as "Send". */
export function pathOf(name: string): string {
  const method = SCHEMA_METHODS.find((each) => each.name === name);
  if (method === undefined) throw new Error(`the schema has no method ${name}`);
  return `/${method.parent.typeName}/${name}`;
}

export function path(pathname: string): ApiCall {
  return (url, key) => callHttp(url + pathname, key);
}

async function callHttp(
  url: string,
  key: TestKey | undefined,
  body?: string,
): Promise<AccessOutcome> {
  const response = await fetch(url, {
    method: body === undefined ? "GET" : "POST",
    headers: {
      "content-type": "application/json",
      ...(key === undefined ? {} : { authorization: authorizationOf(key) }),
    },
    ...(body === undefined ? {} : { body }),
  });
  await response.body?.cancel();
  return response.status === 401
    ? "unauthenticated"
    : response.status === 403
      ? "denied"
      : "allowed";
}

/** The streaming methods, each with the unary method whose results it streams. */
export const WATCHED: {
  readonly watchQueueStats: "listQueueStats";
  readonly watchStatus: "clusterStatus";
} = {
  watchQueueStats: "listQueueStats",
  watchStatus: "clusterStatus",
};

/** The names of the server-streaming methods in the schema. */
export function streamingMethods(): readonly string[] {
  return SCHEMA_METHODS.filter(({ methodKind }) => methodKind !== "unary").map(
    ({ localName }) => localName,
  );
}

/** Yields the outcome of each message of a watch stream until the stream ends. */
export async function* watch(
  call: keyof typeof WATCHED,
  url: string,
  key: TestKey | undefined,
): AsyncGenerator<AccessOutcome> {
  const service = {
    watchStatus: ClusterService,
    watchQueueStats: InspectService,
  }[call];
  const method = `${call.slice(0, 1).toUpperCase()}${call.slice(1)}`;
  const response = await fetch(`${url}/${service.typeName}/${method}`, {
    method: "POST",
    headers: {
      "content-type": "application/connect+json",
      ...(key === undefined ? {} : { authorization: authorizationOf(key) }),
    },
    // A Connect envelope: flags, length and the empty JSON request "{}".
    body: new Uint8Array([0, 0, 0, 0, 2, 0x7b, 0x7d]),
  });
  if (response.status === 401) {
    await response.body?.cancel();
    yield "unauthenticated";
    return;
  }
  let waiting = Buffer.alloc(0);
  for await (const chunk of response.body ?? []) {
    waiting = Buffer.concat([waiting, chunk]);
    while (waiting.length >= 5 && waiting.length >= 5 + waiting.readUInt32BE(1)) {
      const end = 5 + waiting.readUInt32BE(1);
      const [flags, text] = [waiting.readUInt8(0), waiting.toString("utf8", 5, end)];
      waiting = waiting.subarray(end);
      if ((flags & 2) === 0) yield "allowed";
      else if (text.includes("unauthenticated")) yield "unauthenticated";
      else if (text.includes("permission_denied")) yield "denied";
    }
  }
}

export function firstOfWatch(call: keyof typeof WATCHED): ApiCall {
  return async (url, key) => {
    for await (const outcome of watch(call, url, key)) return outcome;
    throw new Error("the watch stream ended without a message");
  };
}

export function stream(name: MethodName, body: JsonObject): ApiCall {
  return async (url, key) => {
    const socket = await openStream(url, key);
    if (socket === undefined) return "unauthenticated";
    const outcome = await callOnStream(socket, name, body);
    socket.terminate();
    return outcome;
  };
}

/** Opens a stream and completes its handshake. Returns undefined if authentication fails. */
export function openStream(url: string, key: TestKey | undefined): Promise<WebSocket | undefined> {
  const headers = key === undefined ? {} : { authorization: authorizationOf(key) };
  const socket = new WebSocket(url.replace("http", "ws") + STREAM_PATH, { headers });
  return new Promise((resolve, reject) => {
    socket.on("error", () => undefined);
    socket.on("unexpected-response", (_request, response) => {
      socket.terminate();
      if (response.statusCode === 401) resolve(undefined);
      else reject(new Error(`the stream upgrade failed with status ${response.statusCode}`));
    });
    socket.on("open", () => {
      const hello = create(StreamHelloSchema, {
        protocolVersion: PROTOCOL_VERSION,
        protocolVersionMin: PROTOCOL_VERSION,
        client: "test",
      });
      socket.once("message", () => resolve(socket));
      socket.send(
        frameOf({ requestId: 0, kind: FRAME_KIND.hello }, toBinary(StreamHelloSchema, hello)),
      );
    });
  });
}

export async function callOnStream(
  socket: WebSocket,
  name: MethodName,
  body: JsonObject,
): Promise<AccessOutcome> {
  const { input } = descriptorOf(name);
  const payload = toBinary(input, fromJson(input, body));
  const response = new Promise<Uint8Array>((resolve) => {
    socket.once("message", (data: Buffer) => resolve(data));
  });
  socket.send(frameOf({ requestId: 1, kind: FRAME_KIND.request, method: METHOD[name] }, payload));
  const { kind, bytes, payloadStart } = decodeFrame(await response);
  if (kind !== FRAME_KIND.error) return "allowed";
  const { code } = decodeErrorPayload(bytes, payloadStart);
  return code === "UNAUTHENTICATED"
    ? "unauthenticated"
    : code === "ACCESS_DENIED"
      ? "denied"
      : "allowed";
}

function frameOf(header: Parameters<typeof beginFrame>[1], payload: Uint8Array): Uint8Array {
  const writer = new WireWriter();
  beginFrame(writer, header);
  writer.raw(payload);
  return writer.take();
}
