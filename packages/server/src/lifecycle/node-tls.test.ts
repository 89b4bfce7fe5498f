/** Tests which renewals reach the client port, and the conditions of an expired certificate. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Conditions } from "../observe/conditions.ts";
import { createLogger } from "../observe/log.ts";
import { NodeTls } from "./node-tls.ts";

function fixture(name: string): string {
  return readFileSync(new URL(`../../testdata/certificates/${name}`, import.meta.url), "utf8");
}

function start(certificate: string, isShared = true) {
  const directory = mkdtempSync(join(tmpdir(), "kqueuey-tls-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const install = (name: string) => writeFileSync(join(directory, "tls.crt"), fixture(name));
  install(certificate);
  writeFileSync(join(directory, "tls.key"), fixture("node.key"));
  writeFileSync(join(directory, "ca.crt"), fixture("root.crt") + fixture("no-address.crt"));
  const lines: string[] = [];
  const logger = createLogger({
    level: "info",
    format: "json",
    fields: {},
    write: (line) => lines.push(line),
  });
  const conditions = new Conditions(logger, () => 0);
  const config = {
    clientTlsDirectory: directory,
    peerTlsDirectory: isShared ? `${directory}/` : undefined,
    peerAuth: undefined,
    tlsOptional: false,
    nodeId: 1,
    clientUrl: "https://127.0.0.1:9324",
    clientListen: { host: "127.0.0.1", port: 9324 },
  };
  const tls = new NodeTls(config, { conditions, logger });
  const served: string[] = [];
  tls.onRenewed = ({ cert }) => served.push(String(cert));
  tls.reload();
  const renew = (name: string) => {
    install(name);
    tls.reload();
  };
  return { conditions, lines, renew, served };
}

test.each([
  ["no-address.crt", "no longer valid for 127.0.0.1"],
  ["by-intermediate.crt", "not issued by a CA in ca.crt"],
])("neither port takes %s from a directory that they share", (name, why) => {
  const { lines, renew, served } = start("node.crt");
  renew(name);
  expect([served, lines]).toEqual([[], [expect.stringContaining(why)]]);
});

test("a client port behind a local proxy can change to another CA's certificate without the loopback address", () => {
  const { renew, served } = start("node.crt", false);
  renew("no-address.crt");
  expect(served).toEqual([fixture("no-address.crt")]);
});

test("an expired certificate is reported until it is renewed", () => {
  const { conditions, renew, served } = start("expired.crt");
  expect(conditions.names).toEqual(["certificate.ends", "certificate.expired"]);
  renew("node.crt");
  expect([conditions.names, served]).toEqual([[], [fixture("node.crt")]]);
});
