/** Tests that the S3 repository retries broken downloads and never takes an error for success or for absence. */
import { createHash } from "node:crypto";
import dns from "node:dns";
import type { RequestListener } from "node:http";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { startHttpNode } from "../testing/http-node.ts";
import { type S3Options, S3Store } from "./s3-store.ts";

beforeEach(() => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", "any");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "any");
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", "true");
  vi.stubEnv("AWS_REGION", "us-east-1");
  return () => vi.unstubAllEnvs();
});

const CHUNK = Buffer.from("a piece of a backup");

test.each<[string, RequestListener]>([
  ["never arrives", () => undefined],
  [
    "stalls halfway",
    (_, response) => {
      response.writeHead(200, { "content-length": CHUNK.length });
      response.write(CHUNK.subarray(0, 5));
    },
  ],
  [
    "is cut off",
    (_, response) => {
      response.writeHead(200, { "content-length": CHUNK.length });
      response.write(CHUNK.subarray(0, 5), () => response.destroy());
    },
  ],
])("a chunk download is retried when the response %s", async (_, fail) => {
  let requests = 0;
  const bucket = await startHttpNode((request, response) => {
    requests += 1;
    if (requests === 1) fail(request, response);
    else response.end(CHUNK);
  });
  onTestFinished(bucket.close);
  const { signal } = new AbortController();
  const options = { url: "s3://backups/orders", endpoint: bucket.url, signal, idleTimeoutMs: 300 };
  const store = await S3Store.open(options);
  expect(Buffer.from((await store.read("piece")) ?? [])).toEqual(CHUNK);
  // On a busy machine the second response may time out too.
  expect(requests).toBeGreaterThan(1);
});

async function open(handler: RequestListener): Promise<S3Store> {
  const bucket = await startHttpNode(handler);
  onTestFinished(bucket.close);
  const { signal } = new AbortController();
  return S3Store.open({ url: "s3://backups/orders", endpoint: bucket.url, signal });
}

function listing(isTruncated: boolean, token: string, ...keys: string[]): string {
  const time = "<LastModified>2026-01-31T12:00:00Z</LastModified>";
  const rows = keys.map(
    (key) => `<Contents><Key>orders/${key}</Key><Size>0</Size>${time}</Contents>`,
  );
  const next = `<NextContinuationToken>${token}</NextContinuationToken>`;
  return `<ListBucketResult><IsTruncated>${isTruncated}</IsTruncated>${next}${rows.join("")}</ListBucketResult>`;
}

test.each(["", "404 page not found", "<html><body>Not Found</body></html>"])(
  "HTTP 404 with the body %j fails every operation",
  async (body) => {
    const store = await open((_, response) => response.writeHead(404).end(body));
    await expect(store.isEmpty()).rejects.toThrow(store.where);
    await expect(store.list("backups")).rejects.toThrow(store.where);
    await expect(store.read("a")).rejects.toThrow(store.where);
    await expect(store.write("a", CHUNK)).rejects.toThrow(store.where);
    await expect(store.remove("a")).rejects.toThrow(store.where);
  },
);

test("NoSuchKey means absence for a read or a removal, and fails a listing or a write", async () => {
  const body = "<Error><Code>NoSuchKey</Code></Error>";
  const store = await open((_, response) => response.writeHead(404).end(body));
  expect(await store.read("a")).toBeUndefined();
  await store.remove("a");
  await expect(store.list("backups")).rejects.toThrow(store.where);
  await expect(store.write("a", CHUNK)).rejects.toThrow(store.where);
});

test.each([
  ["is empty", ""],
  ["is a web page", "<html><body>Sign in</body></html>"],
  ["is truncated without a token", listing(true, "", "backups/a")],
  ["repeats its token", listing(true, "again", "backups/a")],
  ["has an object without a time", listing(false, "", "backups/a").replace(/<LastM.*fied>/, "")],
])("a listing fails if the response %s", async (_, body) => {
  const store = await open((_request, response) => response.end(body));
  await expect(store.list("backups")).rejects.toThrow(store.where);
});

test("a listing follows its pages, ends at an empty token and skips folder markers", async () => {
  const store = await open(({ url = "" }, response) => {
    if (url.includes("token=more")) response.end(listing(false, "", "backups/b"));
    else response.end(listing(true, "more", "backups/", "backups/a"));
  });
  expect((await store.list("backups")).map(({ name }) => name)).toEqual(["a", "b"]);
});

test("a prefix that holds only a folder marker is empty", async () => {
  const store = await open((_, response) => response.end(listing(false, "", "")));
  expect(await store.isEmpty()).toBe(true);
});

test("an upload carries Content-MD5, which Object Lock requires", async () => {
  let md5: unknown;
  const store = await open(({ headers }, response) => {
    md5 = headers["content-md5"];
    response.end();
  });
  await store.write("a", CHUNK);
  expect(md5).toBe(createHash("md5").update(CHUNK).digest("base64"));
});

test.each<[string, boolean, S3Options["addressing"], string]>([
  ["AWS_ENDPOINT_URL", false, undefined, "/backups/a"],
  ["AWS_ENDPOINT_URL", true, undefined, "/a"],
  ["AWS_ENDPOINT_URL", true, "path", "/backups/a"],
  ["AWS_ENDPOINT_URL_S3", true, undefined, "/backups/a"],
  ["AWS_ENDPOINT_URL_S3", true, "virtual", "/a"],
])(
  "with %s, a bucket host name that resolves (%s) and the style %s, a request has the path %s",
  async (variable, resolves, addressing, path) => {
    const bucket = await startHttpNode(({ url = "" }, response) => response.end(url.split("?")[0]));
    onTestFinished(bucket.close);
    const { lookup } = dns;
    const spy = vi.spyOn(dns, "lookup").mockImplementation((host: string, ...rest: unknown[]) => {
      const done = rest.at(-1);
      if (resolves || host === "store.test") Reflect.apply(lookup, dns, ["127.0.0.1", ...rest]);
      else if (typeof done === "function") done(new Error("ENOTFOUND"));
    });
    onTestFinished(() => spy.mockRestore());
    vi.stubEnv(variable, bucket.url.replace("127.0.0.1", "store.test"));
    const { signal } = new AbortController();
    const store = await S3Store.open({
      url: "s3://backups",
      endpoint: undefined,
      addressing,
      signal,
    });
    expect(Buffer.from((await store.read("a")) ?? []).toString()).toBe(path);
  },
);

test.each([
  ["RetentionPolicyNotMet", "remove", "refused to delete a; check the bucket's retention", {}],
  ["ObjectLockedByBucketPolicy", "write", "refused to write a", {}],
  ["AccessDenied", "remove", "cannot delete a: access denied", {}],
  ["SignatureDoesNotMatch", "read", "rejected the credentials", {}],
  ["InvalidObjectState", "read", "cannot read a, because it is archived", { reason: "archived" }],
  ["QuotaExceeded", "write", "the bucket is full", { reason: "full" }],
  ["XMinioAdminBucketQuotaExceeded", "write", "the bucket is full", { reason: "full" }],
] as const)("the S3 error %s is reported with its cause", async (code, method, text, details) => {
  const status = code === "ObjectLockedByBucketPolicy" ? 409 : 403;
  const body = `<Error><Code>${code}</Code></Error>`;
  const store = await open((_, response) => response.writeHead(status).end(body));
  const message = expect.stringContaining(text);
  await expect(store[method]("a", CHUNK)).rejects.toMatchObject({ message, details });
});

test.runIf(process.allowedNodeEnvironmentFlags.has("--use-env-proxy"))(
  "small and large uploads use HTTP_PROXY only with NODE_USE_ENV_PROXY",
  async () => {
    const receivers: string[] = [];
    const receiver =
      (name: string): RequestListener =>
      (request, response) => {
        receivers.push(name);
        request.resume().once("end", () => response.end());
      };
    const proxy = await startHttpNode(receiver("proxy"));
    onTestFinished(proxy.close);
    for (const name of ["HTTP_PROXY", "http_proxy"]) vi.stubEnv(name, proxy.url);
    for (const name of ["NO_PROXY", "no_proxy"]) vi.stubEnv(name, "");
    for (const value of ["", "1"]) {
      vi.stubEnv("NODE_USE_ENV_PROXY", value);
      const store = await open(receiver("store"));
      for (const bytes of [CHUNK, Buffer.alloc(4 * 1_048_576)]) await store.write("a", bytes);
    }
    expect(receivers).toEqual(["store", "store", "proxy", "proxy"]);
  },
);
