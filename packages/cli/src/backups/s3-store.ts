/**
 * A backup repository in Amazon S3 or an S3-compatible store. The module is loaded on demand because the AWS SDK is
 * large. Multipart uploads are not needed, because a backup is split into small chunks and each chunk is a separate
 * object.
 */
import {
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
  /** Defaults to AWS_ENDPOINT_URL_S3, then to Amazon S3. */
  readonly endpoint: string | undefined;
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
    const region = await new S3Client({}).config.region().catch(() => DEFAULT_REGION);
    const client = new S3Client({
      region,
      followRegionRedirects: true,
      maxAttempts: ATTEMPTS_MAX,
      requestHandler: {
        connectionTimeout: CONNECTION_TIMEOUT_MS,
        // `requestTimeout` would only log a warning instead of failing the request.
        socketTimeout: options.idleTimeoutMs ?? IDLE_TIMEOUT_MS,
      },
      // Chunks carry their own digests, and other S3 implementations support fewer checksum algorithms.
      requestChecksumCalculation: "WHEN_REQUIRED",
      responseChecksumValidation: "WHEN_REQUIRED",
      // S3-compatible stores rarely have a host name per bucket.
      ...(endpoint === undefined ? {} : { endpoint, forcePathStyle: true }),
    });
    return new S3Store(client, options);
  }

  async isEmpty(): Promise<boolean> {
    const input = { Bucket: this.#bucket, Prefix: this.#prefix, MaxKeys: 1 };
    const found = await this.#request((options) =>
      this.#client.send(new ListObjectsV2Command(input), options),
    );
    return (found?.Contents ?? []).length === 0;
  }

  async list(folder: string): Promise<readonly StoredFile[]> {
    const prefix = `${this.#prefix}${folder}/`;
    const files: StoredFile[] = [];
    let from: string | undefined;
    do {
      const input = { Bucket: this.#bucket, Prefix: prefix, ContinuationToken: from };
      const page = await this.#request((options) =>
        this.#client.send(new ListObjectsV2Command(input), options),
      );
      for (const { Key = "", Size = 0, LastModified } of page?.Contents ?? []) {
        const name = Key.slice(prefix.length);
        files.push({ name, bytes: Size, changedAtMs: LastModified?.getTime() ?? 0 });
      }
      from = page?.NextContinuationToken;
    } while (from !== undefined);
    return files;
  }

  read(name: string): Promise<Uint8Array | undefined> {
    const command = new GetObjectCommand({ Bucket: this.#bucket, Key: this.#prefix + name });
    return this.#request(async (options) => {
      for (let attempt = 1; ; attempt++) {
        const { Body } = await this.#client.send(command, options);
        try {
          return await Body?.transformToByteArray();
        } catch (error) {
          // The SDK retries only until the response begins, so a broken body must be retried here.
          if (attempt === ATTEMPTS_MAX || options.abortSignal.aborted) throw error;
        }
      }
    });
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    const input = { Bucket: this.#bucket, Key: this.#prefix + name, Body: bytes };
    await this.#request((options) => this.#client.send(new PutObjectCommand(input), options));
  }

  async remove(name: string): Promise<void> {
    const command = new DeleteObjectCommand({ Bucket: this.#bucket, Key: this.#prefix + name });
    // No abort signal: the repository lock must be removed even after Ctrl-C.
    await this.#request(() => this.#client.send(command));
  }

  /** Runs a request and translates its errors. Returns undefined if the object does not exist. */
  async #request<T>(
    run: (options: { readonly abortSignal: AbortSignal }) => Promise<T>,
  ): Promise<T | undefined> {
    try {
      return await run({ abortSignal: this.#abortSignal });
    } catch (error) {
      if (nameOf(error) === "NoSuchKey" || nameOf(error) === "NotFound") return undefined;
      if (this.#abortSignal.aborted) throw new KQueueyError("CANCELLED", "interrupted");
      throw this.#explain(error);
    }
  }

  #explain(error: unknown): KQueueyError {
    const text = errorMessage(error);
    const [code, why] = this.#reasonOf(error);
    const message = `${this.where}: ${why}${why.endsWith(":") ? ` ${text}` : ""}`;
    return new KQueueyError(code, message, { cause: error, details: { place: this.where } });
  }

  /** Returns an error code and an explanation. If the explanation ends with a colon, the store's message follows it. */
  #reasonOf(error: unknown): readonly [ErrorCode, string] {
    switch (nameOf(error)) {
      case "NoSuchBucket":
        return [
          "INVALID_ARGUMENT",
          `bucket ${this.#bucket} does not exist: create it or correct its name`,
        ];
      case "CredentialsProviderError":
        return ["UNAUTHENTICATED", NO_CREDENTIALS];
      case "RequestTimeTooSkewed":
        return [
          "INVALID_ARGUMENT",
          "this machine's clock is off by more than 15 minutes: correct it",
        ];
      case "AccessDenied":
      case "Forbidden":
        return ["ACCESS_DENIED", DENIED];
      default:
        if (isCredentialsError(error))
          return ["UNAUTHENTICATED", "the store rejected the credentials:"];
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
const DENIED =
  "access denied; the credentials need s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject:";

/** Whether the error means unknown, expired or wrong credentials. Stores name such errors in many ways. */
function isCredentialsError(error: unknown): boolean {
  if (!(error instanceof S3ServiceException)) return false;
  const { httpStatusCode = 0 } = error.$metadata;
  return (
    httpStatusCode === 401 || httpStatusCode === 403 || /Key|Token|Signature|User/.test(error.name)
  );
}

function nameOf(error: unknown): string {
  return error instanceof Error ? error.name : "";
}
