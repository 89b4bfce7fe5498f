/**
 * Rehearses an operator's year: it follows docs/operate on three hosts that boot systemd, while an application checks
 * the guarantees and Prometheus scrapes the nodes. Each step starts from the state that the previous one left.
 */
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { listAt, numberAt, textAt } from "../harness/rpc.ts";
import { requireStandalone } from "../standalone/archive.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { CURRENT_LEVEL, PREVIOUS_RELEASE } from "../versions/releases.ts";
import { type Application, startApplication } from "./application.ts";
import { documented } from "./manual.ts";
import { archiveName, Operator } from "./operator.ts";
import { Prometheus } from "./prometheus.ts";
import { HOSTS, Site } from "./site.ts";

interface Rehearsal {
  readonly site: Site;
  readonly operator: Operator;
  readonly prometheus: Prometheus;
  /** The folders with the archives of the two releases. */
  readonly previous: string;
  readonly current: string;
}

const [FIRST, SECOND, THIRD] = HOSTS;
const MAIN_PID = "systemctl show -P MainPID kqueuey";
const STEPS = [
  upgradeAndRollBack,
  upgrade,
  scheduleBackups,
  rebootWithoutShare,
  restartWithHangingShare,
  renewCertificates,
  replaceDeadHost,
];

test("a cluster under systemd loses nothing in a year of maintenance, and its automatic backup restores it", {
  timeout: 1_800_000,
}, async ({ skip }) => {
  const previous = join(requireTool(TOOLS.previousArchive, skip), "release");
  const site = await Site.create(skip);
  const current = dirname((await requireStandalone(skip)).archive);
  const operator = new Operator(site);
  const prometheus = new Prometheus(site);
  const rehearsal = { site, operator, prometheus, previous, current };
  expect(await site.shell("ip route")).toMatch(/^10\.0\.0\.0\/24 dev switch .*$/);

  await install(rehearsal);
  const application = await startApplication(site);
  await prometheus.start();
  for (const step of STEPS) {
    console.log(`${new Date().toISOString()} ${step.name}`);
    await step(rehearsal);
    expect(await application.progress(), step.name).toEqual([]);
    await prometheus.waitForScrapes();
    // systemd would hide a crash or an expired watchdog by restarting the node.
    const failures = await operator.onEachHost(
      "journalctl --unit kqueuey | sed -n '/Failed with result/p'",
    );
    expect(failures, step.name).toEqual(["", "", ""]);
  }
  expect(await prometheus.fewestScrapedHosts()).toBeGreaterThanOrEqual(2);
  // A restore delivers acknowledged jobs again, which the job workload would report as a violation.
  expect(await application.drainJobs()).toEqual([]);
  await destroyAndRestore(rehearsal, application);
});

async function install({ site, operator, previous }: Rehearsal): Promise<void> {
  await Promise.all(HOSTS.map((host) => operator.provision(host, previous)));
  await operator.installOnWorkstation(previous);
  // A later step adds backups to the running cluster.
  await site.shell(
    documented("operate/install", "kqueuey init 10.").replace(/ --backup-to \S+/, ""),
  );
  await operator.installFolders();
  await operator.waitUntilReady(...HOSTS);
  await site.shell(documented("operate/install", "key create shop"));
  await expectWorkingAccessKey(site);
  const status = await site.ssh(FIRST, `cat /proc/$(${MAIN_PID})/status`);
  expect(status).toMatch(/^Uid:\t[1-9].*^CapEff:\t0+$.*^NoNewPrivs:\t1$/ms);
}

async function upgradeAndRollBack(rehearsal: Rehearsal): Promise<void> {
  await rehearsal.site.shell("kqueuey backup before-upgrade.kq");
  await switchRelease(rehearsal, SECOND, rehearsal.current);
  await expectWorkingAccessKey(rehearsal.site);
  await switchRelease(rehearsal, SECOND, rehearsal.previous);
}

async function upgrade(rehearsal: Rehearsal): Promise<void> {
  const { site, operator, previous, current } = rehearsal;
  await operator.installOnWorkstation(current);
  const leader = `10.0.0.${numberAt(await operator.json("cluster status"), "leader")}`;
  for (const host of [...HOSTS.filter((each) => each !== leader), leader]) {
    await switchRelease(rehearsal, host, current);
    await site.ssh(host, `rm -r /opt/${archiveName(previous)}`);
  }
  expect(await operator.json("cluster nodes")).toMatchObject({ level: PREVIOUS_RELEASE.level });
  await site.shell(documented("operate/upgrade", "kqueuey cluster upgrade"));
  expect(await operator.json("cluster nodes")).toMatchObject({ level: CURRENT_LEVEL });
}

async function scheduleBackups({ site, operator, prometheus }: Rehearsal): Promise<void> {
  const settings = `${documented("operate/backup", "backupTo: ")}\nbackupIntervalMs: 15s`;
  await site.shell(documented("operate/upgrade", "kqueuey certs"));
  await site.shell(`echo "${settings}" | tee -a kqueuey-cluster/node-*/kqueuey.yaml`);
  for (const host of HOSTS) await site.ssh(host, `echo "${settings}" >>/etc/kqueuey.yaml`);
  const warnings = (await operator.installFolders()).match(/^install\.sh: .*/gm);
  expect(warnings).toEqual(HOSTS.map(() => expect.stringContaining("systemctl restart kqueuey")));
  for (const host of HOSTS) await operator.restart(host);
  await waitForBackup(prometheus);
}

/** The share is missing on all hosts, and then returns first on the rebooted one, which must take the next backup. */
async function rebootWithoutShare({ site, operator, prometheus }: Rehearsal): Promise<void> {
  for (const host of HOSTS) await site.ssh(host, "umount --lazy /mnt/backups");
  await site.ssh(FIRST, "sed -i.working 's/none bind,/unavailable /' /etc/fstab");
  await site.reboot(FIRST);
  await operator.waitUntilReady(FIRST);
  await site.ssh(FIRST, "systemctl is-failed mnt-backups.mount");
  await prometheus.waitForScrapes();
  await prometheus.waitFor(`ALERTS{instance="${FIRST}:9324",condition="backup.failed"}`);
  for (const host of HOSTS) expect(await site.ssh(host, "ls -A /mnt/backups")).toBe("");

  await site.ssh(FIRST, "mv /etc/fstab.working /etc/fstab; mount /mnt/backups");
  await waitForBackup(prometheus);
  for (const host of [SECOND, THIRD]) await site.ssh(host, "mount /mnt/backups");
}

/** A FUSE mount whose server never responds blocks every access, like an NFS mount whose server is down. */
async function restartWithHangingShare({ site, operator }: Rehearsal): Promise<void> {
  await site.shell(`scp -rp kqueuey-cluster/node-2 ${SECOND}:`);
  const output = await site.ssh(
    SECOND,
    `[ -e /dev/fuse ] || mknod /dev/fuse c 10 229
    umount --lazy /mnt/backups
    exec 7<>/dev/fuse
    mount -i -t fuse -o fd=7,rootmode=40000,user_id=0,group_id=0,allow_other share /mnt/backups
    sh node-2/install.sh 2>&1
    systemctl restart kqueuey`,
  );
  expect(output).toContain("does not respond");
  await operator.waitUntilReady(SECOND);
  await site.ssh(SECOND, "umount --lazy --no-canonicalize /mnt/backups; mount /mnt/backups");
}

async function renewCertificates({ site, operator }: Rehearsal): Promise<void> {
  const pids = await operator.onEachHost(MAIN_PID);
  const oldSerials = await operator.serialNumbers(9324);
  await site.shell(documented("operate/security", "kqueuey certs --out"));
  expect(await operator.installFolders()).not.toContain("install.sh:");
  const script =
    "for file in kqueuey-cluster/node-*/tls.crt; do openssl x509 -noout -serial -in $file; done";
  const serials = (await site.shell(script)).split("\n");
  expect(new Set([...oldSerials, ...serials]).size).toBe(2 * HOSTS.length);
  for (const port of [9324, 9325])
    await expect.poll(() => operator.serialNumbers(port), { interval: 1_000 }).toEqual(serials);
  expect(await operator.onEachHost(MAIN_PID)).toEqual(pids);
}

/** The new host takes over the address, at which the other nodes still expect the certificate of the dead node. */
async function replaceDeadHost(rehearsal: Rehearsal): Promise<void> {
  const { site, operator, prometheus, current } = rehearsal;
  await site.shell(`destroy-host ${THIRD}`);
  await prometheus.waitFor(`ALERTS{alertname="KQueueyNodeDown",instance="${THIRD}:9324"}`);
  await waitForBackup(prometheus);
  await operator.provision(THIRD, current);
  await site.shell(documented("operate/members", "cluster replace 3").replace("10.0.0.4", THIRD));
  // The other hosts keep the unit of the previous release, so this one tests the current unit.
  await site.shell(
    `cp ${archiveName(current)}/deploy/systemd/kqueuey.service kqueuey-cluster/node-4`,
  );
  await site.shell(`scp -rp kqueuey-cluster/node-4 ${THIRD}:`);
  expect(await site.ssh(THIRD, "sudo sh node-4/install.sh 2>&1")).not.toContain("install.sh:");
  await operator.waitForMembers([1, 2, 4]);
  await site.ssh(THIRD, documented("operate/install", "systemctl reload"));
  await waitUntilHealthy(rehearsal);
}

async function destroyAndRestore(rehearsal: Rehearsal, application: Application): Promise<void> {
  const { site, operator, prometheus, current } = rehearsal;
  const lastStepMs = Date.now();
  await waitForBackup(prometheus);
  await site.shell(`destroy-host ${HOSTS.join(" ")}`);
  await prometheus.waitFor('ALERTS{alertname="KQueueyClusterDown"}');
  const destroyedMs = Date.now();

  await Promise.all(HOSTS.map((host) => operator.provision(host, current)));
  await site.ssh(FIRST, documented("operate/backup", "kqueuey verify"));
  const list = `${documented("operate/backup", "kqueuey backups")} --json`;
  const backup = listAt(JSON.parse(await site.ssh(FIRST, list)), "backups").at(-1);
  const backupMs = Date.parse(textAt(backup, "madeAt"));
  expect(backupMs).toBeGreaterThan(lastStepMs);
  const restore = documented("operate/backup", "cd node-1").replace(
    /--at \S+/,
    `--at ${textAt(backup, "id")}`,
  );
  const folders = Object.entries({ "node-1": FIRST, "node-2": SECOND, "node-4": THIRD });
  for (const [folder, host] of folders) {
    await site.shell(`scp -rp kqueuey-cluster/${folder} ${host}:`);
    await site.ssh(host, restore.replace("node-1", folder));
  }
  for (const [folder, host] of folders)
    expect(await site.ssh(host, `sudo sh ${folder}/install.sh 2>&1`)).not.toContain("install.sh:");
  await operator.waitForMembers([1, 2, 4]);

  const missing = await application.drainBacklog();
  expect(missing.filter((atMs) => atMs < backupMs || atMs > destroyedMs)).toEqual([]);
  await expectWorkingAccessKey(site);
  await waitForBackup(prometheus);
  await waitUntilHealthy(rehearsal);
  expect(await site.ssh(FIRST, list)).toContain(textAt(backup, "id"));
}

/** Follows steps 2 and 3 of the rolling upgrade. */
async function switchRelease(
  { site, operator }: Rehearsal,
  host: string,
  release: string,
): Promise<void> {
  await operator.installArchive(host, release);
  await operator.restart(host);
  const program = await site.ssh(host, `readlink /proc/$(${MAIN_PID})/exe`);
  expect(program).toBe(`/opt/${archiveName(release)}/runtime/node`);
}

/** Sends and receives through the second host, with the access key that was created on the first day. */
async function expectWorkingAccessKey(site: Site): Promise<void> {
  const output = await site.shell(documented("operate/install", "from kqueuey"));
  expect(output).toContain("from kqueuey");
  await site.shell("kqueuey queue purge orders --yes");
}

async function waitForBackup(prometheus: Prometheus): Promise<void> {
  await prometheus.waitFor(`kqueuey_last_backup_timestamp_seconds > ${Date.now() / 1_000}`);
}

/**
 * Waits until no node reports a condition, such as `peers.untrusted`, and no critical alert is pending. The conditions
 * of the disk are ignored, because they depend on the test machine.
 */
async function waitUntilHealthy({ site, prometheus }: Rehearsal): Promise<void> {
  await prometheus.waitForScrapes();
  await prometheus.waitFor(
    'absent(kqueuey_condition{condition!~"disk.*"} == 1) and on () absent(ALERTS{severity="critical"})',
  );
  await expect
    .poll(() => site.shell("kqueuey doctor --all || true"), { interval: 2_000 })
    .toMatch(/^OK .* the last backup was made/m);
}
