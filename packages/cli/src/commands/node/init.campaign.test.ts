/** Tests the files and the context that `kqueuey init` creates, and the install script in each node's folder. */
import { spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { normalizeConfig } from "@kqueuey/server";
import { describe, expect, it, onTestFinished } from "vitest";
import { UNIT_FILE } from "../../init/unit-file.ts";
import { runCli } from "../../program.ts";
import { cliContext } from "../../testing/command-line.ts";

/** A search path without the built program, which the system tests cover. */
const PATH = "/usr/bin:/bin";
const HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];

/** Runs `kqueuey init`, which needs no cluster. */
async function runInit(env: Readonly<Record<string, string>>, ...args: string[]) {
  const out: string[] = [];
  const err: string[] = [];
  const context = cliContext({ env, out: (text) => out.push(text), err: (text) => err.push(text) });
  const code = await runCli(["init", ...args], context);
  return { code, out: out.join(""), err: err.join("") };
}

function workstation() {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey init-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = (name: string) => join(folder, name);
  const read = (name: string) => readFileSync(path(name), "utf8");
  const env = { KQUEUEY_CONTEXTS: path("contexts.json") };
  const names = () => readdirSync(folder, { recursive: true, encoding: "utf8" });
  return {
    path,
    read,
    names,
    contents: () => names().map((name) => [name, statSync(path(name)).isFile() && read(name)]),
    init: (...args: string[]) => runInit(env, "--out", path("out"), ...args),
    install: (id: number) =>
      spawnSync("sh", [path(`out/node-${id}/install.sh`)], {
        env: { PATH, DESTDIR: path("machine") },
        encoding: "utf8",
      }),
  };
}

describe("kqueuey init", () => {
  it("only the owner can read the files, no node gets the CA's key, and no secret is printed", async () => {
    const { init, names, path, read } = workstation();
    const { code, out, err } = await init(...HOSTS);
    expect({ code, err }).toEqual({ code: 0, err: "" });
    expect(names().filter((name) => (statSync(path(name)).mode & 0o077) !== 0)).toEqual([]);
    expect(names().filter((name) => name.endsWith("ca.key"))).toEqual(["out/ca.key"]);
    expect(out).not.toContain(read("out/admin.key").trim().split(":")[1]);
  });

  it("a new context keeps the other contexts, and becomes the default only with --use", async () => {
    const { init, path, read } = workstation();
    await init(...HOSTS, "--use");
    await init("kq1", "--cluster-id", "007", "--out", path("other"));
    const [id, secret] = read("other/admin.key").trim().split(":");
    expect(JSON.parse(read("contexts.json"))).toMatchObject({
      current: "kqueuey",
      contexts: {
        kqueuey: { endpoints: HOSTS.map((host) => `https://${host}:9324`) },
        "007": { accessKey: { id, secret }, caFile: path("other/ca.crt") },
      },
    });
  });

  it.each([
    ["KQ1.example.org", "0.0.0.0:9325", "DNS:kq1.example.org"],
    ["10.0.0.1:7000", "10.0.0.1:7001", "10.0.0.1"],
    ["10.0.0.1 --listen ::", "[::]:9325", "10.0.0.1"],
    ["fd00:0::1", "[fd00::1]:9325", "FD00:"],
    ["[fd00::1]:7000", "[fd00::1]:7001", "FD00:"],
  ])("the node %s listens for peers on %s", async (args, listen, certified) => {
    const { init, read } = workstation();
    expect((await init(...args.split(" "))).err).toContain("fewer than three nodes");
    expect(read("out/node-1/kqueuey.yaml")).toContain(`peerListen: "${listen}"`);
    expect(new X509Certificate(read("out/node-1/tls.crt")).subjectAltName).toContain(certified);
  });

  it.each([
    ["a,b,c", "one argument per node"],
    ["https://a", "not a host name"],
    ["10.0.1", "not a host name"],
    ["10.0.0.256", "not a host name"],
    ['a"b', "not a host name"],
    ["0.0.0.0", "cannot connect"],
    ["a:65535", "from 1 to 65534"],
    ["a b A", "nodes 1 and 3 would both use a:9324"],
    ["a a:9325", "would both use a:9325"],
    ["a --backup-to backups", "absolute path"],
    ["a --backup-to /run/user/1", "hides home"],
    ["a --listen b", "must be an IP address"],
    ["a --cluster-id a/b", "letters, digits"],
    ["a b c d e f g h i j k l m n o p", "at most 15"],
  ])("the arguments %s are refused, and nothing is written", async (args, message) => {
    const { init, names } = workstation();
    const result = await init(...args.split(" "));
    expect(result).toMatchObject({ code: 2, err: expect.stringContaining(message) });
    expect(names()).toEqual([]);
  });

  it("a generated configuration is already in its normal form", async () => {
    const { init, read } = workstation();
    await init(...HOSTS);
    expect(normalizeConfig(read("out/node-1/kqueuey.yaml"))).toBe(read("out/node-1/kqueuey.yaml"));
  });

  it("--backup-to sets backupTo on every node", async () => {
    const { init, read } = workstation();
    await init(...HOSTS, "--backup-to", "s3://company/queues");
    for (const id of [1, 2, 3])
      expect(read(`out/node-${id}/kqueuey.yaml`)).toContain('\nbackupTo: "s3://company/queues"\n');
  });

  it("a second run replaces neither a file nor a context", async () => {
    const { init, contents, path } = workstation();
    await init(...HOSTS);
    const before = contents();
    expect((await init(...HOSTS, "--cluster-id", "other")).err).toContain("is not empty");
    expect((await init(...HOSTS, "--out", path("other"))).err).toContain("already exists");
    expect(contents()).toEqual(before);
  });

  it("no file remains if the context cannot be saved", async () => {
    const { names, path } = workstation();
    const { err } = await runInit({}, ...HOSTS, "--out", path("new/out"));
    expect(err).toContain("set KQUEUEY_CONTEXTS");
    expect(names()).toEqual([]);
  });

  it("the unit in the deploy folder is the one that the nodes get", async () => {
    await expect(UNIT_FILE).toMatchFileSnapshot("../../../../../deploy/systemd/kqueuey.service");
  });
});

describe("install.sh", () => {
  it.each([
    ["./data # on the SSD", true],
    ['"./data"', false],
    ["./other", false],
  ])(
    "without the program, CRLF and the directory %s are installed: %s",
    async (value, isInstalled) => {
      const { init, install, names, path, read } = workstation();
      await init(...HOSTS);
      const file = "out/node-1/kqueuey.yaml";
      writeFileSync(path(file), read(file).replace("./data", value).replaceAll("\n", "\r\n"));
      expect(install(1).status).toBe(isInstalled ? 0 : 1);
      if (isInstalled) expect(read("machine/etc/kqueuey.yaml")).toContain(": /var/lib/kqueuey\n");
      else expect(names()).not.toContain("machine");
    },
  );

  it("an installation can be repeated, but another node cannot be installed over it", async () => {
    const { init, install, contents, path, read } = workstation();
    await init(...HOSTS);
    expect(install(1)).toMatchObject({ status: 0, stderr: "" });
    expect(read("machine/etc/kqueuey.yaml")).toContain("storageDirectory: /var/lib/kqueuey\n");
    for (const name of ["tls.key", "sealing.key", "access-keys.yaml"]) {
      expect(statSync(path(`machine/etc/kqueuey/${name}`)).mode & 0o777).toBe(0o600);
    }
    const before = contents();
    expect(install(1).status).toBe(0);
    expect(install(2).stderr).toContain("belongs to another node");
    expect(contents()).toEqual(before);
  });

  it("nothing is installed from a folder that is incomplete or already holds data", async () => {
    const { init, install, names, path } = workstation();
    await init(...HOSTS);
    rmSync(path("out/node-1/sealing.key"));
    mkdirSync(path("out/node-2/data"));
    expect(install(1).stderr).toContain("sealing.key is missing");
    expect(install(2).stderr).toContain("move it to /var/lib/kqueuey");
    expect(names()).not.toContain("machine");
  });
});
