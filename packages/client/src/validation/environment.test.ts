/** Tests which cluster and access key a client takes from the environment. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";
import { createClient } from "../client.ts";
import { withEnvironment } from "./environment.ts";

const secret = "s".repeat(40);

beforeEach(() => {
  vi.stubEnv("KQUEUEY_ENDPOINT", "https://a.test:1, 2,b.test,4");
  vi.stubEnv("KQUEUEY_ACCESS_KEY", `shop:${secret}`);
  vi.stubEnv("KQUEUEY_CONTEXT", "");
});
afterEach(() => void vi.unstubAllEnvs());

test("a client without endpoints uses the endpoints and the key of the environment", async () => {
  expect(withEnvironment({})).toEqual({
    endpoints: ["https://a.test:1", "https://a.test:2", "https://b.test", "https://b.test:4"],
    accessKey: { id: "shop", secret },
  });
  const { kq } = await startJobCluster();
  vi.stubEnv("KQUEUEY_ENDPOINT", kq.endpoints.join());
  const client = createClient({ transport: kq.transport });
  expect((await client.listQueues()).queues).toContain("q");
  await client.close();
});

test("options that have an endpoints property ignore the environment, even if it is undefined", () => {
  expect(withEnvironment({ endpoints: ["c.test"] })).toEqual({ endpoints: ["c.test"] });
  expect(() => createClient(js({ endpoints: undefined }))).toThrow("endpoints must be an array");
});

test("a key alone selects no cluster, and the error for an invalid key does not show it", () => {
  vi.stubEnv("KQUEUEY_ACCESS_KEY", secret);
  expect(() => createClient()).toThrow(/^KQUEUEY_ACCESS_KEY must(?!.*ssss)/);
  vi.stubEnv("KQUEUEY_ENDPOINT", "");
  expect(() => createClient()).toThrow("unless KQUEUEY_ENDPOINT or KQUEUEY_CONTEXT is set");
});

test("the key and the CA of a context are used only with the endpoints of that context", () => {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-contexts-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [file, caFile] = [join(folder, "contexts.json"), join(folder, "ca.crt")];
  const saved = { endpoints: ["https://c.test:1"], accessKey: { id: "saved", secret } };
  writeFileSync(caFile, "PEM");
  writeFileSync(file, JSON.stringify({ version: 1, contexts: { prod: { caFile, ...saved } } }));
  vi.stubEnv("KQUEUEY_CONTEXTS", file);
  vi.stubEnv("KQUEUEY_CONTEXT", "prod");
  expect(withEnvironment({})).toMatchObject({ accessKey: { id: "shop" }, tls: undefined });
  vi.stubEnv("KQUEUEY_ENDPOINT", "");
  expect(withEnvironment({})).toEqual({ tls: { ca: Buffer.from("PEM") }, ...saved });
  vi.stubEnv("KQUEUEY_CONTEXT", "other");
  expect(() => createClient()).toThrow("kqueuey context add");
});
