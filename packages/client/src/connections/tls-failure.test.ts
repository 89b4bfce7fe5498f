/** Tests that the client trusts the CA of its options, and that TLS errors fail at once and are named as such. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createHttpServer, type Server } from "node:http";
import { createServer as createHttpsServer, globalAgent } from "node:https";
import { expect, onTestFinished, test } from "vitest";
import type { ClientOptions } from "../api/client-types.ts";
import { createClient } from "../client.ts";
import { clusterFetch } from "./cluster-fetch.ts";
import { reportedIdentity } from "./identity-check.ts";

function fixture(name: string): Buffer {
  return readFileSync(new URL(`../../../server/testdata/certificates/${name}`, import.meta.url));
}

/** Starts a server that responds with 401, using TLS if a certificate is named. Returns its port. */
async function listen(certificate: string | undefined): Promise<number> {
  const server: Server =
    certificate === undefined
      ? createHttpServer()
      : createHttpsServer({ cert: fixture(certificate), key: fixture("node.key") });
  server.keepAliveTimeout = 0;
  server.on("request", (_, response) => response.writeHead(401).end());
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = server.address();
  return typeof address === "object" && address !== null ? address.port : 0;
}

test.each<[string, string, string | undefined, string | undefined]>([
  ["TLS error: the certificate's CA is not trusted", "https", "node.crt", undefined],
  ["TLS error: the certificate's CA is not trusted", "https", "node.crt", "intermediate.crt"],
  ["TLS error: certificate has expired", "https", "expired.crt", "root.crt"],
  ["TLS error: the port requires TLS", "http", "node.crt", undefined],
  ["TLS error: the port does not use TLS", "https", undefined, undefined],
  ["requires an access key", "https", "node.crt", "root.crt"],
  ["requires an access key", "https", "by-intermediate.crt", "intermediate.crt"],
])('a call ends with "%s" (%s, certificate %s, CA %s)', async (why, scheme, certificate, ca) => {
  const client = createClient({
    endpoints: [`${scheme}://127.0.0.1:${await listen(certificate)}`],
    // Longer than the test may take, so the call must fail without waiting for it.
    timeoutMs: 3_600_000,
    ...(ca === undefined ? {} : { tls: { ca: fixture(ca) } }),
  });
  onTestFinished(() => client.close());
  await expect(client.listQueues()).rejects.toThrow(why);
});

test("a file name is rejected as tls.ca", () => {
  const options: ClientOptions = { endpoints: ["https://127.0.0.1"], tls: { ca: "ca.crt" } };
  expect(() => createClient(options)).toThrow("content of a PEM certificate file");
});

test("an identity check with a private CA leaves no connection that keeps the process alive", async () => {
  const port = await listen("node.crt");
  const send = clusterFetch(fixture("root.crt").toString());
  await reportedIdentity(send, `https://127.0.0.1:${port}`, new AbortController().signal);
  const inUse = () => Object.keys(globalAgent.sockets).filter((name) => name.includes(`:${port}:`));
  await expect.poll(inUse, { timeout: 10_000 }).toEqual([]);
});
