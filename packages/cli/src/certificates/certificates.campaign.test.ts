/** Tests the CA and the node certificates that `kqueuey certs` creates. */
import { X509Certificate } from "node:crypto";
import {
  copyFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { setUp } from "../testing/command-line.ts";
import { issueCertificate, makeAuthority } from "./authority.ts";
import { parseNodeNames } from "./node-names.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "kqueuey-certs-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

function certificateOf(node: number): X509Certificate {
  return new X509Certificate(readFileSync(join(folder, `node-${node}`, "tls.crt")));
}

test("each node gets a certificate for its name and hosts, signed by one CA", async () => {
  const { code } = await setUp().run("certs", "--out", folder, "1=10.0.0.1,kq1.example.org", "2");
  expect(code).toBe(0);
  const authority = new X509Certificate(readFileSync(join(folder, "ca.crt")));
  const first = certificateOf(1);
  expect(first.verify(authority.publicKey)).toBe(true);
  expect(first.checkHost("node-1")).toBe("node-1");
  expect(first.checkHost("kq1.example.org")).toBe("kq1.example.org");
  expect(first.checkIP("10.0.0.1")).toBe("10.0.0.1");
  expect(first.checkHost("node-2")).toBeUndefined();
  expect(statSync(join(folder, "node-1", "tls.key")).mode & 0o777).toBe(0o600);
});

test("a folder that the command creates is hidden from Git, and an existing one is not", async () => {
  for (const out of [join(folder, "new"), folder]) await setUp().run("certs", "--out", out, "1");
  expect(readFileSync(join(folder, "new", ".gitignore"), "utf8")).toMatch(/^\*$/m);
  expect(existsSync(join(folder, ".gitignore"))).toBe(false);
});

test("a second run renews the certificates with the same CA", async () => {
  await setUp().run("certs", "--out", folder, "1");
  const before = readFileSync(join(folder, "ca.crt"), "utf8");
  const serial = certificateOf(1).serialNumber;
  await setUp().run("certs", "--out", folder, "1", "4", "--days", "3");
  expect(readFileSync(join(folder, "ca.crt"), "utf8")).toBe(before);
  expect(certificateOf(1).serialNumber).not.toBe(serial);
  expect(existsSync(join(folder, "node-4", "tls.key"))).toBe(true);
});

test("a node certificate never expires later than its CA", async () => {
  const nowMs = Date.now();
  const yearMs = 365 * 86_400_000;
  const authority = await makeAuthority("KQueuey", nowMs - 9 * yearMs);
  const { certificate } = await issueCertificate(authority, ["node-1"], { nowMs, days: 730 });
  const ends = [certificate, authority.certificate].map((pem) => new X509Certificate(pem).validTo);
  expect(ends[0]).toBe(ends[1]);
});

test("a CA certificate without its key is an error, and no new CA is created", async () => {
  writeFileSync(join(folder, "ca.crt"), "x");
  const { code, err } = await setUp().run("certs", "--out", folder);
  expect([code, existsSync(join(folder, "node-1"))]).toEqual([2, false]);
  expect(err).toContain("ca.key is missing");
});

test("a CA key that does not match the CA certificate signs nothing", async () => {
  await setUp().run("certs", "--out", folder, "1");
  const { serialNumber } = certificateOf(1);
  const other = join(folder, "other");
  await setUp().run("certs", "--out", other, "1");
  copyFileSync(join(other, "ca.key"), join(folder, "ca.key"));
  const { code, err } = await setUp().run("certs", "--out", folder, "1");
  expect(code).toBe(2);
  expect(err).toContain("ca.crt and ca.key are not a matching pair");
  expect(certificateOf(1).serialNumber).toBe(serialNumber);
});

test("node arguments accept spaces and bracketed IPv6 addresses, and reject malformed values", () => {
  expect(parseNodeNames(["3= [::1], db.example.org"])).toEqual([
    { id: 3, hosts: ["::1", "db.example.org"] },
  ]);
  for (const wrong of ["x", "0", "1=10.0.0.1:9324", "1=a b"]) {
    expect(() => parseNodeNames([wrong])).toThrow("write 1=10.0.0.1");
  }
  expect(() => parseNodeNames(["1", "1=a"])).toThrow("twice");
});

test("a renewal without arguments keeps the existing nodes and their names", async () => {
  await setUp().run("certs", "--out", folder, "1=10.0.0.1,kq1.example.org", "7=[fd00::7]");
  const before = [1, 7].map(certificateOf);
  expect((await setUp().run("certs", "--out", folder)).code).toBe(0);
  const after = [1, 7].map(certificateOf);
  expect(after.map((each) => each.subjectAltName)).toEqual(
    before.map((each) => each.subjectAltName),
  );
  expect(after[1]?.serialNumber).not.toBe(before[1]?.serialNumber);
  expect(existsSync(join(folder, "node-2"))).toBe(false);
});

test("a node id alone keeps its names, and a new list replaces them and says so", async () => {
  await setUp().run("certs", "--out", folder, "1=10.0.0.1");
  await setUp().run("certs", "--out", folder, "1");
  const { out } = await setUp().run("certs", "--out", folder, "1=10.0.0.2");
  expect(out).toContain("no longer valid for 10.0.0.1\n");
});

test("existing node certificates are not replaced with those of a new CA", async () => {
  await setUp().run("certs", "--out", folder, "1");
  for (const name of ["ca.crt", "ca.key"]) rmSync(join(folder, name));
  const { code, err } = await setUp().run("certs", "--out", folder);
  expect([code, err]).toEqual([2, expect.stringContaining("ca.key is missing")]);
});

test("an expired CA signs nothing", async () => {
  const { certificate, key } = await makeAuthority("KQueuey", Date.now() - 4_000 * 86_400_000);
  writeFileSync(join(folder, "ca.crt"), certificate);
  writeFileSync(join(folder, "ca.key"), key);
  const { code, err } = await setUp().run("certs", "--out", folder);
  expect([code, err]).toEqual([2, expect.stringContaining("the CA expired")]);
});

test("a new CA is announced, also with --json, and a reused one is not", async () => {
  const run = () => setUp().run("certs", "--out", folder, "--json", "1");
  expect((await run()).err).toContain("created a new CA");
  expect((await run()).err).toBe("");
});
