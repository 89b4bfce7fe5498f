/**
 * An operator's site: a workstation, and three hosts that boot systemd under systemd-nspawn. The scripts in `bin` are
 * on the workstation's search path.
 *
 * The whole site has its own process, mount, network and cgroup namespaces, which has these effects:
 * - Its network has no link to the outside, so it can use the addresses of the manual.
 * - Its processes end when the test process does, even if that is killed.
 * - The test process sees none of its mounts, so it cannot delete anything through a mount.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished, type TestContext } from "vitest";
import { until } from "../harness/until.ts";
import { namespacesUnavailable } from "../lab/capabilities.ts";
import { succeeds } from "../lab/command.ts";
import { isOrphan, ownerName } from "../lab/leftovers.ts";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";

/** The addresses of the hosts. */
export const HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"] as const;

/** The prefix of a site's folder and control group. The owner's name follows it. */
const PREFIX = "kqueuey-rehearsal-";
const NAMESPACES = ["--mount", "--net", "--pid", "--cgroup"];
const PROGRAMS = ["systemd-nspawn", "prometheus", "curl", "openssl"];
const COMMAND_TIMEOUT_SECONDS = 240;

/** A running site, which is removed at the end of the current test. */
export class Site {
  /** The operator's home and working directory on the workstation. */
  readonly folder: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #unshare: ChildProcess;

  private constructor(rootArchive: string, parentGroup: string) {
    const name = `${PREFIX}${ownerName()}`;
    const group = join(parentGroup, name);
    this.folder = join(tmpdir(), name);
    const path = [join(this.folder, "bin"), sourceFolder("rehearsal/bin"), process.env["PATH"]];
    // A minimal environment keeps the developer's contexts, access keys and proxy settings out of the commands.
    this.#env = {
      PATH: path.join(":"),
      HOME: this.folder,
      SITE: this.folder,
      ROOT_ARCHIVE: rootArchive,
    };
    mkdirSync(group);
    mkdirSync(this.folder, { mode: 0o700 });
    const script = `echo 0 >"$0/cgroup.procs"; exec unshare "$@" --kill-child --mount-proc run-site`;
    this.#unshare = spawn("sh", ["-ec", script, group, ...NAMESPACES], {
      env: this.#env,
      stdio: ["pipe", "ignore", "inherit"],
    });
    const exited = once(this.#unshare, "exit");
    onTestFinished(async ({ task }) => {
      if (task.result?.state === "fail") await this.#printLogs();
      this.#unshare.stdin?.destroy();
      await exited;
      rmSync(this.folder, { recursive: true, force: true });
      await until(() => removeGroup(group), { what: `${group} to become empty` });
    });
  }

  /** Creates a site without hosts, or skips the test if this machine cannot run one. */
  static async create(skip: TestContext["skip"]): Promise<Site> {
    const reason = namespacesUnavailable();
    if (reason !== undefined) skip(reason);
    for (const program of PROGRAMS)
      if (!succeeds("sh", "-c", `command -v ${program}`)) skip(`${program} is not installed`);
    if (!existsSync("/dev/fuse")) skip("the kernel does not provide FUSE");
    const group = ownControlGroup() ?? skip("no writable cgroup2 file system is mounted");
    removeOrphanedSites(group);
    const site = new Site(join(requireTool(TOOLS.systemdRoot, skip), "root.tar"), group);
    await until(() => existsSync(join(site.folder, "ready")), { what: "the site's network" });
    return site;
  }

  /** Runs commands on the workstation, and returns their standard output. Fails if any command fails. */
  shell(script: string, ...args: readonly string[]): Promise<string> {
    const timeout = ["timeout", "--verbose", "--kill-after=5", `${COMMAND_TIMEOUT_SECONDS}`];
    const command = this.#enter(this.folder, [...timeout, "sh", "-ec", script, "sh", ...args]);
    return new Promise((resolve, reject) => {
      execFile("nsenter", command, { env: this.#env, maxBuffer: 2 ** 24 }, (error, out, err) => {
        if (error === null) resolve(out.trim());
        else reject(new Error(`${script} ${args.join(" ")} failed:\n${out}${err}`));
      });
    });
  }

  /** Runs commands as root on a host. */
  ssh(host: string, script: string): Promise<string> {
    return this.shell('ssh "$@"', host, script);
  }

  /** Starts a TypeScript program of this folder on the workstation, with an IPC channel. */
  fork(file: string): ChildProcess {
    const command = [process.execPath, "--import", "tsx", file];
    return spawn("nsenter", this.#enter(sourceFolder("rehearsal"), command), {
      env: this.#env,
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
  }

  /** Boots a host with a new disk. */
  async createHost(host: string): Promise<void> {
    await this.shell(`create-host ${host}`);
    await this.#waitForBoot(host, "");
  }

  async reboot(host: string): Promise<void> {
    const bootId = await this.#waitForBoot(host, "");
    // The timer lets this command exit before the shutdown kills it.
    await this.ssh(
      host,
      "systemd-run --on-active=1 --timer-property=AccuracySec=1 systemctl reboot",
    );
    await this.#waitForBoot(host, bootId);
  }

  #waitForBoot(host: string, previousBootId: string): Promise<string> {
    const script = "systemctl is-active -q multi-user.target; cat /proc/sys/kernel/random/boot_id";
    return until(() => this.ssh(host, script).then((id) => id !== previousBootId && id), {
      what: `${host} to boot`,
      intervalMsMin: 500,
    });
  }

  /** Returns the arguments with which nsenter runs a command in the site. */
  #enter(directory: string, command: readonly string[]): string[] {
    const { pid, exitCode, signalCode } = this.#unshare;
    if (exitCode !== null || signalCode !== null) throw new Error("the site has ended");
    const namespaces = ["--mount", "--net", "--cgroup", `--pid=/proc/${pid}/ns/pid_for_children`];
    return [`--target=${pid}`, ...namespaces, "env", "-C", directory, ...command];
  }

  async #printLogs(): Promise<void> {
    const script = `ssh $1 "journalctl --unit kqueuey --lines 40" || tail -n 20 hosts/$1.log`;
    try {
      for (const host of HOSTS) console.log(await this.shell(script, host));
    } catch (error) {
      console.log(`the remaining logs are unavailable: ${String(error)}`);
    }
  }
}

/** The site stays below this process's control group, so that the limits of the test run apply to it. */
function ownControlGroup(): string | undefined {
  const mount = /^\S+ (\S+) cgroup2 rw/m.exec(readFileSync("/proc/mounts", "utf8"))?.[1];
  const path = /^0::(.*)/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
  return mount === undefined || path === undefined ? undefined : join(mount, path);
}

/** A killed test run leaves only its files and its empty control groups behind. */
function removeOrphanedSites(parentGroup: string): void {
  for (const name of readdirSync(tmpdir())) {
    if (!name.startsWith(PREFIX) || !isOrphan(name.slice(PREFIX.length))) continue;
    removeGroup(join(parentGroup, name));
    rmSync(join(tmpdir(), name), { recursive: true, force: true });
  }
}

function removeGroup(group: string): boolean {
  return succeeds("find", group, "-type", "d", "-delete");
}
