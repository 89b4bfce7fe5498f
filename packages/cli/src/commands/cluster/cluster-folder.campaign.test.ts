/** Tests that the folder from `kqueuey init` follows changes of the members and the CA. The cluster is a stub. */
import { X509Certificate } from "node:crypto";
import {
  appendFileSync,
  copyFileSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { makeAuthority } from "../../certificates/authority.ts";
import { readContexts, writeContexts } from "../../contexts/contexts-file.ts";
import { cliContext, setUp } from "../../testing/command-line.ts";
import { startAdminNode } from "../../testing/http-node.ts";

const HOSTS = ["kq1.invalid", "kq2.invalid", "kq3.invalid"];

async function workstation() {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-folder-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = (name: string) => join(folder, "out", name);
  const nodes = HOSTS.map((host, at) => ({ id: at + 1, clientUrl: `https://${host}:9324` }));
  const invitations: { node: number }[] = [];
  const stub = {
    nodes,
    invitations,
    status: 200,
    keyStatus: 200,
    onRequest: (): void => undefined,
  };
  const { url, close } = await startAdminNode((request, response) => {
    const isInvite = request.url?.endsWith("/InviteMember") === true;
    stub.onRequest();
    response.statusCode = request.url?.startsWith("/metrics") ? stub.keyStatus : stub.status;
    response.end(JSON.stringify(isInvite ? { token: "kqj_4", nodeId: 4 } : { nodes, invitations }));
  });
  onTestFinished(close);
  const env: Record<string, string> = { KQUEUEY_CONTEXTS: join(folder, "contexts.json") };
  const { run, client } = setUp({ env, readFile: (file) => readFileSync(file) });
  const { clusterId } = await (await client()).clusterStatus();
  await run("init", ...HOSTS, "--cluster-id", clusterId, "--out", path(""), "--use");
  const context = cliContext({ env });
  const saved = readContexts(context);
  copyFileSync(path("ca.crt"), join(folder, "copy.crt"));
  writeContexts(context, {
    ...saved,
    contexts: new Map([clusterId, "copy"].map((name) => [name, [url]])),
    caFiles: new Map(saved.caFiles).set("copy", join(folder, "copy.crt")),
  });
  const renew = async () => (await run("certs", "--out", path(""))).out;
  return { stub, run, renew, path, read: (name: string) => readFileSync(path(name), "utf8") };
}

test("revoking a replacement restores the Prometheus targets", async () => {
  const { read, run } = await workstation();
  const targets = () => read("prometheus/targets.json").match(/kq\d/g);
  await run("cluster", "replace", "1", "kq4.invalid");
  expect(targets()).toEqual(["kq2", "kq3", "kq4"]);
  expect((await run("cluster", "invite", "--revoke", "4")).out).toContain("to Prometheus");
  expect(targets()).toEqual(["kq1", "kq2", "kq3"]);
});

test.each(["1s", "8d"])("--expires %s is refused with the allowed range", async (time) => {
  const { run } = await workstation();
  const { code, err } = await run("cluster", "replace", "3", "kq4.invalid", "--expires", time);
  expect([code, err]).toEqual([2, expect.stringMatching(/--expires.*1 ?m.*7 ?d/)]);
});

test("a renewal skips former members, unless the cluster does not list its members", async () => {
  const { read, renew, stub } = await workstation();
  stub.nodes.length = 1;
  stub.invitations.push({ node: 3 });
  const before = read("node-2/tls.crt");
  expect(await renew()).toMatch(/^created .*node-1 .*\ncreated .*node-3 .*\nskipped .*node-2,/);
  expect(read("node-2/tls.crt")).toBe(before);
  stub.status = 403;
  expect((await renew()).match(/^created/gm)).toHaveLength(3);
});

test("a CA that was appended to the bundle signs invited and renewed nodes, and reaches the clients", async () => {
  const { path, read, renew, run } = await workstation();
  const { certificate, key } = await makeAuthority("KQueuey", Date.now());
  appendFileSync(path("ca.crt"), `${certificate}\n`);
  writeFileSync(path("ca.key"), key);
  expect((await run("cluster", "invite", "kq4.invalid")).code).toBe(0);
  const out = await renew();
  expect(out).toContain("to Prometheus");
  expect(out.match(/context \S+ does not trust/g)).toEqual(["context copy does not trust"]);
  const issuer = new X509Certificate(certificate);
  for (const node of ["node-1", "node-4"]) {
    const leaf = new X509Certificate(read(`${node}/tls.crt`));
    expect(leaf.checkIssued(issuer) && leaf.verify(issuer.publicKey)).toBe(true);
  }
  for (const folder of ["node-1", "node-4", "prometheus"])
    expect(read(`${folder}/ca.crt`)).toBe(read("ca.crt"));
});

test.each([
  [401, "omitted the key cluster_admin", false],
  [503, "could not be checked", true],
])("a key that gets status %i is reported as: %s", async (status, warning, isCopied) => {
  const { read, run, stub } = await workstation();
  stub.keyStatus = status;
  const { code, err } = await run("cluster", "invite", "kq4.invalid");
  expect([code, err]).toEqual([0, expect.stringContaining(warning)]);
  expect(read("node-4/access-keys.yaml").includes("cluster_admin")).toBe(isCopied);
});

test("the targets include a node that was added while they were written", async () => {
  const { read, run, stub } = await workstation();
  stub.invitations.push({ node: 6 });
  stub.onRequest = () => {
    if (read("prometheus/targets.json").includes("kq4"))
      stub.nodes[3] = { id: 5, clientUrl: "https://kq5.invalid:9324" };
  };
  expect((await run("cluster", "invite", "kq4.invalid")).err).toContain("lacks node 6");
  expect(read("prometheus/targets.json").match(/kq\d/g)).toHaveLength(5);
});

test("a renewal names the members that it does not cover, or says that it could not check", async () => {
  const { path, run, stub } = await workstation();
  const warnings = async () => (await run("certs", "--out", path(""))).err;
  expect(await warnings()).toBe("");
  rmSync(path("node-2"), { recursive: true });
  stub.nodes[2] = { id: 3, clientUrl: "https://moved.invalid:9324" };
  expect(await warnings()).toMatch(/2=kq2.invalid.*\n.*3=moved.invalid/);
  stub.status = 403;
  expect(await warnings()).toContain("was not compared with the cluster");
});

test("a rejected key is also omitted from a key file with another name", async () => {
  const { path, read, run, stub } = await workstation();
  const config = read("node-1/kqueuey.yaml").replace("./access-keys.yaml", "./keys.yaml");
  writeFileSync(path("node-1/kqueuey.yaml"), config);
  writeFileSync(path("node-1/keys.yaml"), "withdrawn: secret\n");
  stub.keyStatus = 401;
  expect((await run("cluster", "invite", "kq4.invalid")).err).toContain("the key withdrawn");
  expect(read("node-4/keys.yaml")).not.toContain("withdrawn");
});

test("an invitation accepts an emptied key file that the nodes no longer use", async () => {
  const { path, read, run } = await workstation();
  const config = read("node-1/kqueuey.yaml").replace(/^(auth|accessKeysFile):.*\n/gm, "");
  writeFileSync(path("node-1/kqueuey.yaml"), config);
  writeFileSync(path("node-1/access-keys.yaml"), "# All keys are stored in the cluster.\n");
  expect(await run("cluster", "invite", "kq4.invalid")).toMatchObject({ code: 0 });
});
