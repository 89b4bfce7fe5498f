/** The procedures of docs/operate that the rehearsal repeats, and the checks with which an operator follows them. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { listAt, numberAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { documented } from "./manual.ts";
import { HOSTS, type Site } from "./site.ts";

/** Works on one site. A `release` is a folder with a standalone archive and its SHA256SUMS. */
export class Operator {
  readonly #site: Site;

  constructor(site: Site) {
    this.#site = site;
  }

  /** Runs a `kqueuey` command on the workstation, and returns its JSON output. */
  async json(command: string): Promise<unknown> {
    return JSON.parse(await this.#site.shell(`kqueuey ${command} --json`));
  }

  async installOnWorkstation(release: string): Promise<void> {
    const script = 'tar -xzf "$1/$2.tar.gz"; mkdir -p bin; ln -sf "../$2/bin/kqueuey" bin/';
    await this.#site.shell(script, release, archiveName(release));
  }

  async installArchive(host: string, release: string): Promise<void> {
    const name = archiveName(release);
    for (const file of [`${name}.tar.gz`, "SHA256SUMS"])
      await this.#site.shell(`scp -rp "$1" ${host}:`, join(release, file));
    const commands = documented("operate/install", "sha256sum");
    await this.#site.ssh(host, commands.replaceAll(/kqueuey-[\d.]+-linux-x64/g, name));
  }

  /** Boots a new host that has the release and the shared folder, but no node. */
  async provision(host: string, release: string): Promise<void> {
    await this.#site.createHost(host);
    await this.installArchive(host, release);
    await this.#site.ssh(
      host,
      `echo "/srv/share /mnt/backups none bind,nofail" >>/etc/fstab
      mkdir /mnt/backups
      mount /mnt/backups`,
    );
  }

  /** Installs the folders of nodes 1 to 3, and returns the output of their scripts, including any warnings. */
  installFolders(): Promise<string> {
    return this.#site.shell(`exec 2>&1\n${documented("operate/install", "scp -rp")}`);
  }

  async restart(host: string): Promise<void> {
    await this.#site.ssh(host, "sudo systemctl restart kqueuey");
    await this.waitUntilReady(host);
  }

  async waitUntilReady(...hosts: readonly string[]): Promise<void> {
    const script =
      "curl -sS --fail-with-body -m 30 --cacert kqueuey-cluster/ca.crt https://$1:9324/readyz";
    for (const host of hosts)
      await until(() => this.#site.shell(script, host), {
        what: `${host} to be ready`,
        intervalMsMin: 500,
      });
  }

  /** Waits until exactly these nodes are members, and every Raft group is ready on all of them. */
  async waitForMembers(ids: readonly number[]): Promise<void> {
    let status: unknown;
    const isComplete = async (): Promise<boolean> => {
      status = await this.json("cluster status");
      const members = listAt(status, "nodes").map((node) => numberAt(node, "id"));
      const replicas = listAt(status, "groups").map((group) => listAt(group, "ready"));
      return [members, ...replicas].every((list) => list.toSorted().join() === ids.join());
    };
    await until(isComplete, {
      what: () => `the members ${ids}: ${JSON.stringify(status)}`,
      intervalMsMin: 2_000,
    });
  }

  /** Returns the serial number of the certificate that each host presents on a port. */
  serialNumbers(port: number): Promise<string[]> {
    const script = `openssl s_client -connect $1:${port} -CAfile kqueuey-cluster/ca.crt -verify_return_error \
      -cert kqueuey-cluster/node-1/tls.crt -key kqueuey-cluster/node-1/tls.key </dev/null |
      openssl x509 -noout -serial`;
    return Promise.all(HOSTS.map((host) => this.#site.shell(script, host)));
  }

  /** Runs commands on every host, and returns the output of each. */
  onEachHost(script: string): Promise<string[]> {
    return Promise.all(HOSTS.map((host) => this.#site.ssh(host, script)));
  }
}

/** Returns the name of the release's archive without its extension, which is also the archive's top folder. */
export function archiveName(release: string): string {
  const file = readdirSync(release).find((name) => name.endsWith(".tar.gz"));
  if (file === undefined) throw new Error(`${release} has no archive`);
  return file.replace(".tar.gz", "");
}
