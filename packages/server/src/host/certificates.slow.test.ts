/** Tests which certificates a node loads, and that peers connect with them or report why they cannot. */
import { lookup } from "node:dns";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeId } from "@kqueuey/base";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { TlsSockets } from "../transport/peer-sockets.ts";
import { CertificateFolder } from "./certificates.ts";

/** The fixtures that make up `tls.crt` and `ca.crt`, and the one that is `tls.key`. */
interface Files {
  readonly chain: readonly string[];
  readonly ca?: readonly string[];
  readonly key?: string;
}

let directory = "";
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "kqueuey-tls-"));
});
afterEach(() => rmSync(directory, { recursive: true }));

function install({ chain, ca = ["root"], key = "node" }: Files): void {
  const read = (name: string): string =>
    readFileSync(new URL(`../../testdata/certificates/${name}`, import.meta.url), "utf8");
  writeFileSync(join(directory, "tls.crt"), chain.map((name) => read(`${name}.crt`)).join(""));
  writeFileSync(join(directory, "ca.crt"), ca.map((name) => read(`${name}.crt`)).join(""));
  writeFileSync(join(directory, "tls.key"), read(`${key}.key`));
}

function open(files: Files, isMutual = true): { folder: CertificateFolder; events: string[] } {
  install(files);
  const events: string[] = [];
  const folder = new CertificateFolder({
    directory,
    isMutual,
    hosts: ["node-1"],
    onChanged: () => events.push("renewed"),
    onReloadFailed: ({ message }) => events.push(message),
  });
  return { folder, events };
}

test.each<[string, boolean, Files]>([
  ["valid only from", false, { chain: ["expired"] }],
  ["valid only from", false, { chain: ["future"] }],
  ["a CA certificate that", false, { chain: ["by-expired-ca", "expired-ca"] }],
  ["a CA certificate that", true, { chain: ["by-expired-ca"], ca: ["root", "expired-ca"] }],
  ["do not match", false, { chain: ["node"], key: "ed25519" }],
  ["no longer valid for node-1", false, { chain: ["other-name"] }],
  ["no longer includes its intermediate", false, { chain: ["by-intermediate"] }],
  ["not issued by any", false, { chain: ["by-intermediate", "root"] }],
  ["not issued by a CA in ca.crt", true, { chain: ["node"], ca: ["intermediate"] }],
  ["both server and client", true, { chain: ["server-only"] }],
  ["ca.crt is invalid", true, { chain: ["node"], ca: [] }],
])("a reload keeps the current certificate and reports: %s (peers: %s)", (why, isMutual, files) => {
  const { folder, events } = open({ chain: ["by-intermediate", "intermediate"] }, isMutual);
  const before = folder.credentials;
  install(files);
  folder.reload();
  folder.reload();
  expect(events).toEqual([expect.stringContaining(why)]);
  expect(folder.credentials).toBe(before);
});

test("a node starts with an expired certificate, reports it and accepts a renewal", () => {
  const { folder, events } = open({ chain: ["expired"] });
  expect(folder.problems).toEqual([expect.stringContaining("valid only from")]);
  install({ chain: ["node"] });
  folder.reload();
  expect([events, folder.problems]).toEqual([["renewed"], []]);
});

test("an expired CA in the bundle that the certificate does not depend on causes no warning", () => {
  const { folder } = open({ chain: ["node"], ca: ["expired-ca", "root"] });
  expect(folder.credentials.warnAtMs).toBeGreaterThan(Date.now());
});

test.each([
  ["node", 90],
  ["expired", 1],
])("the expiry warning of the certificate %s starts %d days ahead", (name, days) => {
  const { expiresAtMs, warnAtMs } = open({ chain: [name] }).folder.credentials;
  expect(expiresAtMs - warnAtMs).toBe(days * 86_400_000);
});

test.each<[string, Files]>([
  ["accepted", { chain: ["by-intermediate", "intermediate"] }],
  ["accepted", { chain: ["by-intermediate"], ca: ["intermediate"] }],
  ["INVALID_PURPOSE", { chain: ["server-only"] }],
  ["UNABLE_TO", { chain: ["node"], ca: ["intermediate"] }],
])("a peer connection ends as %s with %j", async (outcome, files) => {
  const { folder } = open(files);
  const outcomes: string[] = [];
  const sockets = new TlsSockets(
    () => folder.credentials,
    (error) => outcomes.push("code" in error ? String(error.code) : error.message),
  );
  const server = sockets.listen((socket) => {
    outcomes.push(sockets.isNode(socket, nodeId(1)) ? "accepted" : "another node");
    socket.destroy();
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = server.address();
  const port = typeof address === "object" && address !== null ? address.port : 0;
  const socket = sockets.dial({ to: nodeId(1), host: "127.0.0.1", port, lookup });
  socket.on("error", () => socket.destroy()).resume();
  await vi.waitFor(() => expect(outcomes.join()).toContain(outcome), 60_000);
});
