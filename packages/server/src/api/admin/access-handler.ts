/**
 * HTTP endpoints for managing access keys: `/access/keys`, `/access/secure` and `/access/reseal`. Any node serves them,
 * to callers that may administer the cluster. Request bodies must be JSON, which a browser does not send cross-origin
 * without a preflight request; this prevents cross-site request forgery.
 */
import { setImmediate } from "node:timers/promises";
import { ERRORS, KEY_PAGE_MAX, KQueueyError } from "@kqueuey/contract";
import type { KeyAdmin } from "../../auth/keys/key-admin.ts";
import { type KeyLimits, LIMIT_NAMES } from "../../auth/limits/rate-limiter.ts";
import type { AuthMode } from "../../config/spec.ts";
import type { PlainHandler, PlainRequest } from "../../http/exchange.ts";
import { plainCredentialsOf, type RequestCredentials } from "../../http/guard.ts";
import { isJson, json, parseJson } from "../../http/json.ts";

/** The handler serves every path with this prefix. */
export const ACCESS_PATH_PREFIX = "/access/";

/** Default grace period during which the old secret keeps working after a rotation. */
const KEEP_OLD_MS = 86_400_000;

/** What the handler needs from the node's authentication. */
export interface AccessHandlerAuth {
  /** The authentication mode, which determines which callers must present an access key. */
  readonly auth: AuthMode;
  /** Returns the principal that the credentials belong to, or "anonymous". */
  identify(credentials: RequestCredentials): string;
}

/** Creates the handler for all paths under `ACCESS_PATH_PREFIX`. */
export function createAccessHandler(
  admin: KeyAdmin,
  authentication: AccessHandlerAuth,
): PlainHandler {
  return {
    async handle(request) {
      try {
        const principal = authentication.identify(plainCredentialsOf(request));
        await admin.catchUp();
        const result = await dispatch(admin, request, principal);
        // Include the authentication mode, so that the operator can see whether keys are enforced at all.
        return json("secret" in result ? 201 : 200, { ...result, auth: authentication.auth });
      } catch (error) {
        const { code, message, retryable } = KQueueyError.from(error);
        if (code === "INTERNAL") throw error;
        return json(ERRORS[code].http, { code, message, retryable });
      }
    },
  };
}

async function dispatch(
  admin: KeyAdmin,
  request: PlainRequest,
  principal: string,
): Promise<object> {
  const { method, path } = request;
  const [resource, id, ...verbs] = path.slice(ACCESS_PATH_PREFIX.length).split("/");
  const route = id === undefined ? [resource] : [resource, "ID", ...verbs];
  switch (`${method} ${route.join("/")}`) {
    case "GET keys":
      return listKeys(admin, new URLSearchParams(request.query));
    case "POST keys":
      return createKey(admin, readBody(request), principal);
    case "GET keys/ID":
      return admin.show(id ?? "");
    case "DELETE keys/ID":
      await admin.revoke(id ?? "");
      return { revoked: id };
    case "POST keys/ID/update":
      return updateKey(admin, id ?? "", readBody(request));
    case "POST keys/ID/rotate": {
      const { keepOldMs = KEEP_OLD_MS } = readBody(request);
      return admin.rotate(id ?? "", typeof keepOldMs === "number" ? keepOldMs : Number.NaN);
    }
    case "POST secure": {
      const body = readBody(request);
      const chosenSecret = body["secret"] === undefined ? undefined : readString(body, "secret");
      return admin.secure(readString(body, "id"), principal, chosenSecret);
    }
    case "POST reseal":
      readBody(request);
      return { resealed: await admin.reseal() };
    default:
      throw new KQueueyError("UNSUPPORTED", `unknown endpoint ${method} ${path}: ${ENDPOINT_LIST}`);
  }
}

function createKey(admin: KeyAdmin, body: Body, createdBy: string): Promise<object> {
  const id = readString(body, "id");
  const allow = readStrings(body, "allow");
  const limits = readLimits(body);
  const { expiresInMs } = body;
  if (expiresInMs === undefined) return admin.create(id, allow, createdBy, limits);
  const lifetimeMs = typeof expiresInMs === "number" ? expiresInMs : Number.NaN;
  return admin.createExpiring(id, { allow, createdBy, ...(limits && { limits }) }, lifetimeMs);
}

function updateKey(admin: KeyAdmin, id: string, body: Body): Promise<object> {
  const limits = body["limits"] === null ? undefined : readLimits(body);
  const allow = body["allow"] === undefined ? [] : readStrings(body, "allow");
  const keepsRights = limits !== undefined && allow.length === 0;
  return keepsRights ? admin.setLimits(id, limits) : admin.setRights(id, allow, limits);
}

/** Returns one page if the query has a `limit`. Otherwise it returns all keys, and lets other work run between pages. */
async function listKeys(admin: KeyAdmin, query: URLSearchParams): Promise<object> {
  const limit = query.get("limit");
  let after: string | undefined = query.get("after") ?? "";
  if (limit !== null) {
    const isValid = /^[1-9]\d*$/.test(limit) && Number(limit) <= KEY_PAGE_MAX;
    if (isValid) return admin.listPage(after, Number(limit));
    const text = `limit must be an integer from 1 to ${KEY_PAGE_MAX}`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const keys: object[] = [];
  while (after !== undefined) {
    const page = admin.listPage(after, KEY_PAGE_MAX);
    keys.push(...page.keys);
    after = page.nextAfter;
    await setImmediate();
  }
  return { keys };
}

const ENDPOINT_LIST =
  "the endpoints are GET and POST /access/keys, GET and DELETE /access/keys/ID, POST /access/keys/ID/update, POST /access/keys/ID/rotate, POST /access/secure and POST /access/reseal";

type Body = Readonly<Record<string, unknown>>;

function readBody(request: PlainRequest): Body {
  if (!isJson(request)) {
    throw new KQueueyError(
      "MALFORMED_REQUEST",
      `${request.path} requires Content-Type application/json`,
    );
  }
  const value = parseJson(request.body);
  if (typeof value === "object" && value !== null) return { ...value };
  throw new KQueueyError("MALFORMED_REQUEST", "the body must be a JSON object");
}

function readString(body: Body, name: string): string {
  const value = body[name];
  if (typeof value === "string") return value;
  throw new KQueueyError("INVALID_ARGUMENT", `${name} must be a string`);
}

function readStrings(body: Body, name: string): readonly string[] {
  const value = body[name];
  const texts = Array.isArray(value) ? value.filter((text) => typeof text === "string") : [];
  if (Array.isArray(value) && texts.length === value.length) return texts;
  throw new KQueueyError("INVALID_ARGUMENT", `${name} must be an array of strings`);
}

function readLimits({ limits }: Body): KeyLimits | undefined {
  if (limits === undefined) return undefined;
  if (typeof limits !== "object" || Array.isArray(limits)) {
    const text = `limits must be an object with one or more of ${LIMIT_NAMES.join(", ")}`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const known: Record<string, number> = {};
  for (const [name, value] of Object.entries(Object(limits))) {
    const isKnown = LIMIT_NAMES.some((each) => each === name);
    if (isKnown && typeof value === "number") known[name] = value;
    else {
      const text = `invalid limit "${name}": ${String(value)}; the supported limits are ${LIMIT_NAMES.join(", ")}, and each must be a number`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
  }
  return known;
}
