/**
 * A backup repository in Amazon S3 or an S3-compatible store. The module is loaded on demand because the AWS SDK is
 * large. Multipart uploads are not needed, because a backup is split into small chunks and each chunk is a separate
 * object.
 *
 * Only the S3 error code NoSuchKey means that an object is absent. A bare HTTP 404 may come from a proxy, and is an
 * error like any other.
 */
import { createHash } from "node:crypto";
import dns from "node:dns";
import http from "node:http";
import https from "node:https";
import { isIP } from "node:net";
import {
  type _Object,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  S3ServiceException,
} from "@aws-sdk/client-s3";
import { type ErrorCode, errorMessage, KQueueyError } from "@kqueuey/contract";
import type { BackupStore, StoredFile } from "@kqueuey/server";

const ATTEMPTS_MAX = 6;
const CONNECTION_TIMEOUT_MS = 5_000;
/** A connection that is idle for this long is closed. */
const IDLE_TIMEOUT_MS = 60_000;
/** The default region, for stores without regions and for S3 until the bucket's region is known. */
const DEFAULT_REGION = "us-east-1";

/** The location of the bucket and the limits of requests to it. */
export interface S3Options {
  /** `s3://bucket/prefix` */
  readonly url: string;
  /** Defaults to the AWS SDK's endpoint settings, then to Amazon S3. */
  readonly endpoint: string | undefined;
  /** Whether requests name the bucket in their path or in their host name. The default depends on the endpoint. */
  readonly addressing?: "path" | "virtual" | undefined;
  readonly signal: AbortSignal;
  readonly idleTimeoutMs?: number;
}

/** Stores each file of the repository as one object. */
export class S3Store implements BackupStore {
  readonly where: string;
  readonly #client: S3Client;
  readonly #bucket: string;
  /** Ends with a slash unless it is empty. */
  readonly #prefix: string;
  readonly #abortSignal: AbortSignal;

  private constructor(client: S3Client, { url, signal }: S3Options) {
    const [, bucket = "", prefix = ""] = S3_URL.exec(url) ?? [];
    if (bucket === "") {
      const text = `${url} must be s3://bucket or s3://bucket/prefix, with a lower-case bucket name`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    this.where = url;
    this.#client = client;
    this.#bucket = bucket;
    this.#prefix = prefix === "" ? "" : `${prefix}/`;
    this.#abortSignal = signal;
  }

  static async open(options: S3Options): Promise<S3Store> {
    // Silence the SDK's warning about old Node.js versions. It is meant for this project's maintainers, not for users
    // of the command.
    process.env["AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED"] ??= "true";
    const endpoint = options.endpoint ?? process.env["AWS_ENDPOINT_URL_S3"];
    const defaults = new S3Client({}).config;
    const region = await defaults.region().catch(() => DEFAULT_REGION);
    const addressing =
      options.addressing ??
      // S3-compatible stores rarely have a host name per bucket.
      (endpoint === undefined
        ? await detectAddressing(options.url, await defaults.serviceConfiguredEndpoint?.())
        : "path");
    const proxied = { keepAlive: true, proxyEnv: process.env };
    const client = new S3Client({
      region,
      followRegionRedirects: true,
      maxAttempts: ATTEMPTS_MAX,
      requestHandler: {
        connectionTimeout: CONNECTION_TIMEOUT_MS,
        // `requestTimeout` would only log a warning instead of failing the request.
        socketTimeout: options.idleTimeoutMs ?? IDLE_TIMEOUT_MS,
        // Node applies this variable only to its global agents, which the SDK does not use.
        ...(process.env["NODE_USE_ENV_PROXY"] === "1" && {
          httpAgent: new http.Agent(proxied),
          httpsAgent: new https.Agent(proxied),
        }),
      },
      // Uploads carry Content-MD5 instead, which all S3 implementations support and which satisfies Object Lock.
      requestChecksumCalculation: "WHEN_REQUIRED",
      responseChecksumValidation: "WHEN_REQUIRED",
      forcePathStyle: addressing === "path",
      ...(endpoint === undefined ? {} : { endpoint }),
    });
    return new S3Store(client, options);
  }

  async isEmpty(): Promise<boolean> {
    return (await this.#files(this.#prefix).next()).done === true;
  }

  async list(folder: string): Promise<readonly StoredFile[]> {
    const files: StoredFile[] = [];
    for await (const file of this.#files(`${this.#prefix}${folder}/`)) files.push(file);
    return files;
  }

  /** Yields every object below `prefix`. Throws unless the store confirms that the listing is complete. */
  async *#files(prefix: string): AsyncGenerator<StoredFile, void> {
    const tokens = new Set<string>();
    for (let from: string | undefined; ;) {
      const input = { Bucket: this.#bucket, Prefix: prefix, ContinuationToken: from };
      const page = await this.#request((options) =>
        this.#client.send(new ListObjectsV2Command(input), options),
      );
      // The SDK parses any successful response, such as a proxy's HTML page, as an empty listing.
      if ((page.IsTruncated ?? page.KeyCount ?? page.Name) === undefined)
        throw this.#explain(new Error("its response is not an S3 listing"));
      for (const object of page.Contents ?? []) {
        if (!isFolderMarker(object)) yield this.#fileOf(object, prefix);
      }
      from = page.NextContinuationToken ?? "";
      if (!(page.IsTruncated ?? from !== "")) return;
      if (from === "" || tokens.has(from))
        throw this.#explain(
          new Error("its listing is truncated and has no new continuation token"),
        );
      tokens.add(from);
    }
  }

  #fileOf({ Key, Size = 0, LastModified }: _Object, prefix: string): StoredFile {
    // Without its time, the lock of a running backup would appear to have expired.
    if (Key?.startsWith(prefix) !== true || LastModified === undefined)
      throw this.#explain(new Error("its listing has an object without a valid key or time"));
    return { name: Key.slice(prefix.length), bytes: Size, changedAtMs: LastModified.getTime() };
  }

  read(name: string): Promise<Uint8Array | undefined> {
    const command = new GetObjectCommand({ Bucket: this.#bucket, Key: this.#prefix + name });
    return this.#request(async (options) => {
      for (let attempt = 1; ; attempt++) {
        const response = await this.#client.send(command, options).catch(ignoreNoSuchKey);
        if (response === undefined) return undefined;
        if (response.Body === undefined) throw new Error("its response has no body");
        try {
          return await response.Body.transformToByteArray();
        } catch (error) {
          // The SDK retries only until the response begins, so a broken body must be retried here.
          if (attempt === ATTEMPTS_MAX || options.abortSignal.aborted) throw error;
        }
      }
    }, `read ${name}`);
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    const ContentMD5 = createHash("md5").update(bytes).digest("base64");
    const input = { Bucket: this.#bucket, Key: this.#prefix + name, Body: bytes, ContentMD5 };
    await this.#request(
      (options) => this.#client.send(new PutObjectCommand(input), options),
      `write ${name}`,
    );
  }

  async remove(name: string): Promise<void> {
    const command = new DeleteObjectCommand({ Bucket: this.#bucket, Key: this.#prefix + name });
    // No abort signal: the repository lock must be removed even after Ctrl-C.
    await this.#request(() => this.#client.send(command).catch(ignoreNoSuchKey), `delete ${name}`);
  }

  /** Runs a request and translates its errors. */
  async #request<T>(
    run: (options: { readonly abortSignal: AbortSignal }) => Promise<T>,
    action?: string,
  ): Promise<T> {
    try {
      return await run({ abortSignal: this.#abortSignal });
    } catch (error) {
      if (this.#abortSignal.aborted) throw new KQueueyError("CANCELLED", "interrupted");
      throw this.#explain(error, action);
    }
  }

  #explain(error: unknown, action = "list objects"): KQueueyError {
    const text = errorMessage(error);
    const [code, why, reason] = this.#reasonOf(error, action);
    const message = `${this.where}: ${why}${why.endsWith(":") ? ` ${text}` : ""}`;
    const details = { place: this.where, ...(reason !== undefined && { reason }) };
    return new KQueueyError(code, message, { cause: error, details });
  }

  /** Returns an error code and an explanation. If the explanation ends with a colon, the store's message follows it. */
  #reasonOf(error: unknown, action: string): readonly [ErrorCode, string, ("full" | "archived")?] {
    if (/QuotaExceeded|StorageFull/.test(nameOf(error)))
      return ["INVALID_ARGUMENT", "the bucket is full:", "full"];
    switch (nameOf(error)) {
      case "NoSuchBucket":
        return [
          "INVALID_ARGUMENT",
          `bucket ${this.#bucket} does not exist: create it or correct its name`,
        ];
      case "NotFound":
        return [
          "UNAVAILABLE",
          "the store returned HTTP 404 without an S3 error code: check the endpoint and any proxy in front of it",
        ];
      case "CredentialsProviderError":
        return ["UNAUTHENTICATED", NO_CREDENTIALS];
      case "RequestTimeTooSkewed":
        return [
          "INVALID_ARGUMENT",
          "this machine's clock is off by more than 15 minutes: correct it",
        ];
      case "InvalidObjectState":
        return ["ACCESS_DENIED", `cannot ${action}, ${ARCHIVED}`, "archived"];
      case "AccessDenied":
      case "Forbidden":
        return ["ACCESS_DENIED", `cannot ${action}: ${DENIED}`];
      default:
        if (errorMessage(error).includes("Deserialization error")) return ["UNAVAILABLE", NOT_S3];
        if (isCredentialsError(error))
          return ["UNAUTHENTICATED", "the store rejected the credentials:"];
        if (statusOf(error) === 403 || /Locked|Retention/.test(nameOf(error)))
          return ["ACCESS_DENIED", `the store refused to ${action}; ${CHECK_POLICIES}`];
        return error instanceof S3ServiceException && error.$fault === "client"
          ? ["INVALID_ARGUMENT", "the store rejected the request:"]
          : ["UNAVAILABLE", "the store is unavailable:"];
    }
  }
}

/** Bucket names follow the rules of host names. */
const S3_URL = /^s3:\/\/([a-z0-9][a-z0-9.-]{1,61}[a-z0-9])(?:\/+(.*?))?\/*$/;
const NO_CREDENTIALS =
  "no credentials found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE";
const NOT_S3 =
  "the store's response is not in S3's format: check the endpoint and any proxy in front of it";
const DENIED =
  "access denied; the credentials need s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject, and the bucket's policies must allow them:";
const CHECK_POLICIES = "check the bucket's retention and access policies:";
const ARCHIVED = "because it is archived: retrieve it from cold storage, or use a newer backup";

/**
 * Selects the addressing style for an endpoint from the SDK's settings. The SDK's default, a host name per bucket, is
 * kept if that name exists.
 */
async function detectAddressing(
  url: string,
  endpoint: string | undefined,
): Promise<"path" | "virtual"> {
  if (endpoint === undefined || !URL.canParse(endpoint)) return "virtual";
  const { hostname } = new URL(endpoint);
  if (isIP(hostname) !== 0 || hostname.startsWith("[")) return "path";
  return new Promise((resolve) => {
    const host = `${S3_URL.exec(url)?.[1]}.${hostname}`;
    dns.lookup(host, {}, (error) => resolve(error === null ? "virtual" : "path"));
  });
}

/** Whether this is the empty object that a store's web console creates to represent a folder. */
function isFolderMarker({ Key, Size = 0 }: _Object): boolean {
  return Key?.endsWith("/") === true && Size === 0;
}

function ignoreNoSuchKey(error: unknown): undefined {
  if (nameOf(error) === "NoSuchKey") return undefined;
  throw error;
}

/** Whether the error means unknown, expired or wrong credentials. Stores name such errors in many ways. */
function isCredentialsError(error: unknown): boolean {
  if (!(error instanceof S3ServiceException)) return false;
  return statusOf(error) === 401 || /Key|Token|Signature|User|Credential|Security/.test(error.name);
}

function statusOf(error: unknown): number | undefined {
  return error instanceof S3ServiceException ? error.$metadata.httpStatusCode : undefined;
}

function nameOf(error: unknown): string {
  return error instanceof Error ? error.name : "";
}
