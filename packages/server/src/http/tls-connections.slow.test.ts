/** Tests connections to a TLS listener whose clients never complete a handshake. */
import { generateKeyPairSync, sign } from "node:crypto";
import net from "node:net";
import { expect, test } from "vitest";
import { listenerDefaults } from "../../test/default-deps.ts";
import { type Certificate, createListener } from "./listener.ts";

/** Encodes an ASN.1 value of less than 64 KiB in DER (X.690). */
function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const value = Buffer.concat(parts);
  const { length } = value;
  const head = length < 128 ? [tag, length] : [tag, 0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from(head), value]);
}

const SEQUENCE = 0x30;

/** Creates a self-signed certificate with an empty subject. No client in these tests ever sees it. */
function makeCertificate(): Certificate {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
  const ecdsaWithSha256 = der(SEQUENCE, Buffer.from("06082a8648ce3d040302", "hex"));
  const emptyName = der(SEQUENCE);
  const times = ["200101000000Z", "490101000000Z"].map((time) => der(0x17, Buffer.from(time)));
  const content = der(
    SEQUENCE,
    der(0x02, Buffer.of(1)),
    ecdsaWithSha256,
    emptyName,
    der(SEQUENCE, ...times),
    emptyName,
    publicKey.export({ type: "spki", format: "der" }),
  );
  const signature = der(0x03, Buffer.of(0), sign("sha256", content, privateKey));
  const lines = der(SEQUENCE, content, ecdsaWithSha256, signature)
    .toString("base64")
    .replace(/.{64}/g, "$&\n");
  const cert = `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n`;
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  return { cert: Buffer.from(cert), key: Buffer.from(key) };
}

test.each([
  ["that only probes the port closes when its client does", true],
  ["that sends nothing does not block shutdown", false],
])("a connection to a TLS listener %s", async (_title, ends) => {
  const listener = createListener(
    { ...listenerDefaults(), host: "127.0.0.1", port: 0, certificate: makeCertificate() },
    { requests: [], upgrades: [] },
  );
  const { port } = await listener.listen();
  const client = net.connect(port, "127.0.0.1");
  client.resume();
  const closed = new Promise((resolve) => client.once("close", resolve));
  while (listener.connections === 0) await new Promise((resolve) => setImmediate(resolve));
  if (ends) {
    client.end();
    await closed;
    while (listener.connections > 0) await new Promise((resolve) => setImmediate(resolve));
  }
  await listener.stop(60_000);
  await closed;
  expect(listener.connections).toBe(0);
});

test("a client that stalls in the TLS handshake does not block shutdown", async () => {
  // The limits are longer than the test may take, so the shutdown must end without waiting for them.
  const limits = { headersTimeoutMs: 3_600_000, requestTimeoutMs: 3_600_000 };
  const listener = createListener(
    {
      ...listenerDefaults(),
      limits,
      host: "127.0.0.1",
      port: 0,
      certificate: makeCertificate(),
      allowsPlaintext: true,
    },
    { requests: [], upgrades: [] },
  );
  const { port } = await listener.listen();
  const client = net.connect(port, "127.0.0.1");
  const closed = new Promise((resolve) => client.once("close", resolve));
  // The first bytes of a handshake record.
  await new Promise<void>((resolve) => client.write(Buffer.of(0x16, 3, 1), () => resolve()));
  // Once this response arrives, the server has also read those bytes.
  expect((await fetch(`http://127.0.0.1:${port}`)).status).toBe(404);
  await listener.stop(3_600_000);
  await closed;
  while (listener.connections > 0) await new Promise((resolve) => setImmediate(resolve));
});

test("a TLS-only listener responds to a plaintext request with a hint to use HTTPS", async () => {
  const listener = createListener(
    { ...listenerDefaults(), host: "127.0.0.1", port: 0, certificate: makeCertificate() },
    { requests: [], upgrades: [] },
  );
  const { port } = await listener.listen();
  const response = await fetch(`http://127.0.0.1:${port}`, {
    method: "POST",
    body: "x".repeat(200_000),
  });
  expect(response).toMatchObject({ status: 426, statusText: "HTTPS Required" });
  expect(await response.text()).toContain("use https://");
  await listener.stop(60_000);
});
