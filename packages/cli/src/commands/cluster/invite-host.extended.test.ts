/** Tests the folders of added, replaced and renewed nodes, and their installation. A stub stands in for the cluster. */
import { spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";
import { startAdminNode } from "../../testing/http-node.ts";

/** A search path without the built program, which the system tests cover. */
const PATH = "/usr/bin:/bin";
const HOSTS = ["kq1.invalid", "kq2.invalid", "kq3.invalid"];

async function workstation() {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey invite-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = (name: string) => join(folder, name);
  const nodes = HOSTS.map((host, at) => ({
    id: at + 1,
    clientUrl: `https://${host}:9324`,
    peerAddress: `${host}:9325`,
  }));
  const invited: number[] = [];
  const { url, close } = await startAdminNode((request, response) => {
    if (request.url?.endsWith("/InviteMember") !== true)
      return response.end(JSON.stringify({ nodes }));
    const nodeId = 4 + invited.length;
    invited.push(nodeId);
    return response.end(JSON.stringify({ token: `kqj_${nodeId}`, nodeId, endsMs: 1 }));
  });
  onTestFinished(close);
  const { run, client } = setUp({ env: { KQUEUEY_CONTEXTS: path("contexts.json") } });
  const { clusterId } = await (await client()).clusterStatus();
  const init = async (out: string, id = clusterId) => {
    await run("init", ...HOSTS, "--cluster-id", id, "--out", path(out));
    await run("context", "remove", id);
  };
  await init("out");
  return {
    path,
    init,
    invited,
    read: (name: string) => readFileSync(path(name), "utf8"),
    append: (name: string, text: string) => {
      mkdirSync(dirname(path(name)), { recursive: true });
      appendFileSync(path(name), text);
    },
    cluster: (words: string, out = "out") =>
      run("cluster", ...words.split(" "), "-e", url, "--out", path(out)),
    renew: () => run("certs", "--out", path("out")),
    install: (name: string) =>
      spawnSync("sh", [path(`${name}/install.sh`)], {
        env: { PATH, DESTDIR: path("machine") },
        encoding: "utf8",
      }),
  };
}

test("an invited node gets the shared settings and files, and its own identity", async () => {
  const { append, cluster, install, path, read } = await workstation();
  append("out/node-1/kqueuey.yaml", "zone: a\nbackupTo: /mnt/backups\ndeclare: ./queues.yaml\n");
  append("out/node-1/queues.yaml", "queues: {}\n");
  append("out/node-1/kqueuey.env", "AWS_REGION=eu-west-1\n");
  expect(await cluster("invite kq4.invalid --zone b")).toMatchObject({ code: 0, err: "" });
  expect(install("out/node-4")).toMatchObject({ status: 0, stderr: "" });
  const config = read("machine/etc/kqueuey.yaml");
  for (const line of [
    'token: "kqj_4"',
    'peerAddress: "kq4.invalid:9325"',
    'zone: "b"',
    "backupTo: /mnt/backups",
  ])
    expect(config).toContain(line);
  expect(config).not.toContain("peers:");
  expect(statSync(path("machine/etc/kqueuey.yaml")).mode & 0o077).toBe(0);
  for (const name of ["sealing.key", "access-keys.yaml", "queues.yaml", "kqueuey.env"])
    expect(read(`machine/etc/kqueuey/${name}`)).toBe(read(`out/node-1/${name}`));
  expect(new X509Certificate(read("out/node-4/tls.crt")).subjectAltName).toContain(
    "DNS:node-4, DNS:kq4.invalid, DNS:localhost",
  );
});

test("bad input is refused before an invitation is created", async () => {
  const { cluster, init, invited } = await workstation();
  await init("other", "other");
  for (const [words, out, message] of [
    ["invite 10.0.1", "out", "not a host name"],
    ["invite", "out", "require the new node's host"],
    ["replace 3 kq2.invalid", "out", "node 2 already uses"],
    ["invite kq4.invalid --zone a\nb", "out", "zone"],
    ["invite kq4.invalid", "missing", "the complete folder"],
    ["invite kq4.invalid", "other", "has no folder with the cluster id"],
  ] as const) {
    expect(await cluster(words, out)).toMatchObject({
      code: 2,
      err: expect.stringContaining(message),
    });
  }
  expect(invited).toEqual([]);
});

test("a replacement skips an id that has a folder, and updates the Prometheus targets", async () => {
  const { append, cluster, read } = await workstation();
  append("out/node-4/tls.key", "old");
  append("out/prometheus/targets.json", "");
  expect((await cluster("replace 3 kq4.invalid")).out).toContain("node 5 and replaces node 3");
  expect(read("out/node-4/tls.key")).toBe("old");
  expect(read("out/prometheus/targets.json").match(/kq\d/g)).toEqual(["kq1", "kq2", "kq4"]);
});

test("a replacement is installed over its predecessor only when that has no data", async () => {
  const { append, cluster, install, path, read } = await workstation();
  install("out/node-3");
  await cluster("replace 3 kq3.invalid");
  await cluster("invite kq5.invalid");
  append("machine/var/lib/kqueuey/node.meta", "");
  expect(install("out/node-4").stderr).toContain("holds the data of another node");
  rmSync(path("machine/var"), { recursive: true });
  expect(install("out/node-5").stderr).toContain("belongs to another node");
  expect(install("out/node-4")).toMatchObject({ status: 0, stderr: "" });
  expect(read("machine/etc/kqueuey.yaml")).toContain("nodeId: 4");
  expect(install("out/node-3").stderr).toContain("belongs to another node");
});

test("a renewal replaces only the certificate, and only with one for the same node and cluster", async () => {
  const { append, init, install, path, read, renew } = await workstation();
  install("out/node-1");
  append("machine/etc/kqueuey/sealing.key", "rotated\n");
  const earlierScript = "#!/bin/sh\n# Installs the KQueuey node in this folder\nexit 1\n";
  writeFileSync(path("out/node-1/install.sh"), earlierScript);
  await renew();
  await init("twin");
  expect(install("out/node-1")).toMatchObject({
    status: 0,
    stderr: expect.stringContaining("kept"),
  });
  expect(install("out/node-2").stderr).toContain("belongs to another node");
  expect(install("twin/node-1").stderr).toContain("belongs to another cluster");
  for (const name of ["tls.crt", "tls.key"])
    expect(read(`machine/etc/kqueuey/${name}`)).toBe(read(`out/node-1/${name}`));
  expect(read("machine/etc/kqueuey/sealing.key")).toContain("rotated");
});

test.each([
  ['"/mnt/my backups/100%"', "full"],
  ["/mnt/backups # shared", "full"],
  ['"s3://bucket/prefix"', "strict"],
  ["/tmp/backups", "strict"],
  ["/usr/local/backups", "strict"],
])(
  "with backupTo %s, the unit has ProtectSystem=%s and needs no mount",
  async (value, expected) => {
    const { append, install, path, read } = await workstation();
    append("out/node-1/kqueuey.yaml", `backupTo: ${value}\n`);
    expect(install("out/node-1").status).toBe(0);
    const dropIn = read("machine/etc/systemd/system/kqueuey.service.d/kqueuey-backup.conf");
    expect(/^ProtectSystem=(.*)/m.exec(dropIn)?.[1] ?? "strict").toBe(expected);
    expect(dropIn).not.toMatch(/backups|remote-fs/);
    expect(dropIn).toContain("EnvironmentFile=-/etc/kqueuey/kqueuey.env");
    expect(existsSync(path("machine/mnt"))).toBe(false);
  },
);
