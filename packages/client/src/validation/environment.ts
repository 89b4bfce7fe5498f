/**
 * Selects the cluster from the command line's environment variables. They apply only to options that have no
 * `endpoints` property, so a key from the environment never reaches a cluster that the program has named. Unlike the
 * command line, the client has no default cluster, because a program must not follow `kqueuey context use`.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  ACCESS_KEY_RULE,
  type AccessKey,
  accessKeyFromText,
  contextsFileSegments,
  errorMessage,
  isAccessKeyId,
  isAccessKeySecret,
  isRecord,
  KQueueyError,
  splitEndpoints,
} from "@kqueuey/contract";
import type { ClientOptions } from "../api/client-types.ts";

type Connection = Partial<Pick<ClientOptions, "endpoints" | "accessKey" | "tls">>;

/** Adds the endpoints, access key and CA that the environment selects. The program's own key and CA take precedence. */
export function withEnvironment<Options extends Connection>(options: Options): Options {
  if (!isRecord(options) || Reflect.has(options, "endpoints")) return options;
  const selected = selectedCluster();
  const accessKey = options.accessKey ?? selected.accessKey ?? accessKeyInEnvironment();
  return { ...options, endpoints: selected.endpoints, accessKey, tls: options.tls ?? selected.tls };
}

function selectedCluster(): Connection {
  const { KQUEUEY_ENDPOINT: list = "", KQUEUEY_CONTEXT: name = "" } = process.env;
  if (list !== "") return { endpoints: endpointsIn(list) };
  if (name === "") {
    const text =
      'endpoints must be an array of addresses, such as ["http://127.0.0.1:9324"], unless KQUEUEY_ENDPOINT or KQUEUEY_CONTEXT is set';
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  try {
    return readContext(name);
  } catch (error) {
    // The message of a syntax error quotes the file, which holds secrets.
    const why =
      error instanceof SyntaxError ? "the contexts file is not valid JSON" : errorMessage(error);
    throw new KQueueyError(
      "INVALID_ARGUMENT",
      `context ${name} (KQUEUEY_CONTEXT) cannot be used: ${why}`,
    );
  }
}

function endpointsIn(list: string): string[] {
  return splitEndpoints(list).map(({ endpoint }) => endpoint);
}

function readContext(name: string): Connection {
  const segments = contextsFileSegments(process.env);
  if (segments === undefined) throw new Error("set KQUEUEY_CONTEXTS to the contexts file");
  const { version, contexts } = fieldsOf(
    JSON.parse(readFileSync(join(...segments), "utf8").trim()),
  );
  if (version !== 1) throw new Error("the contexts file has an unknown version");
  const { endpoints, accessKey, caFile } = fieldsOf(fieldsOf(contexts)[name]);
  if (!Array.isArray(endpoints)) throw new Error("create it with `kqueuey context add`");
  if (caFile !== undefined && typeof caFile !== "string")
    throw new Error("its caFile must be a path");
  const cluster = {
    endpoints: endpointsIn(endpoints.join(",")),
    ...(caFile !== undefined && { tls: { ca: readFileSync(caFile) } }),
  };
  if (accessKey === undefined) return cluster;
  const { id, secret } = fieldsOf(accessKey);
  if (isAccessKeyId(id) && isAccessKeySecret(secret))
    return { accessKey: { id, secret }, ...cluster };
  throw new Error("its accessKey needs a valid id and secret");
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return isRecord(value) ? value : {};
}

function accessKeyInEnvironment(): AccessKey | undefined {
  const { KQUEUEY_ACCESS_KEY: text = "" } = process.env;
  const key = accessKeyFromText(text);
  if (key !== undefined || text === "") return key;
  throw new KQueueyError(
    "INVALID_ARGUMENT",
    `KQUEUEY_ACCESS_KEY must contain ID:SECRET: ${ACCESS_KEY_RULE}`,
  );
}
