/**
 * A private host for containers, made of new mount, network and PID namespaces. Its mounts, interfaces and processes
 * exist only in those namespaces, and the kernel removes them when its first process exits. That process reads a pipe
 * from the test, so it also exits if the test is killed.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { DISKS_PREFIX } from "../lab/leftovers.ts";
import { outputOf } from "./buildah.ts";

/** The bridge to which the containers are attached. The sandbox has no route to any other network. */
export const BRIDGE = "containers0";
/** The first three parts of each address on the bridge. The sandbox itself has the last part 1. */
export const SUBNET = "172.31.0";

// A new namespace has a copy of every mount. Its copy of another test's disk would keep that file system alive through
// a simulated power failure, so the sandbox drops those copies first.
// runc creates no control group in its rootless mode if the hierarchies are read-only. With `bind`, a remount changes
// only the mount of this namespace, and not the file system.
const SETUP = `for path in $(findmnt --list --noheadings --types ext4 --output TARGET | grep /${DISKS_PREFIX}); do
  umount --no-mtab --no-canonicalize --lazy "$path" || true
done
mount --no-mtab -t tmpfs run /run
for path in $(findmnt --list --noheadings --types cgroup,cgroup2 --output TARGET); do
  mount --no-mtab -o remount,bind,ro "$path"
done
ip link set lo up
ip link add ${BRIDGE} up type bridge
ip address add ${SUBNET}.1/24 dev ${BRIDGE}
echo ready
exec cat`;

/** The namespaces of one test. The caller must call `close`. */
export class Sandbox {
  readonly #owner: ChildProcess;
  readonly #closed: Promise<unknown>;

  private constructor(owner: ChildProcess) {
    this.#owner = owner;
    this.#closed = once(owner, "close");
  }

  /** Resolves only once the namespaces exist, because a command that came earlier would run in the machine's own. */
  static async open(): Promise<Sandbox> {
    const namespaces = ["--mount", "--propagation=private", "--net", "--pid", "--mount-proc"];
    const owner = spawn("unshare", [...namespaces, "--kill-child", "sh", "-ec", SETUP], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    const sandbox = new Sandbox(owner);
    const failed = sandbox.#closed.then(() => Promise.reject(new Error("the sandbox has exited")));
    await Promise.race([once(owner.stdout, "data"), failed]);
    return sandbox;
  }

  /** A command prefix that runs a program in the sandbox. */
  get enter(): readonly string[] {
    const { pid, exitCode, signalCode } = this.#owner;
    // Another process may have been given the same id since.
    if (exitCode !== null || signalCode !== null) throw new Error("the sandbox has exited");
    const path = `/proc/${pid}/ns`;
    const namespaces = [`--mount=${path}/mnt`, `--net=${path}/net`];
    return ["nsenter", ...namespaces, `--pid=${path}/pid_for_children`, "--"];
  }

  /** Runs a command in the sandbox and returns its output. Throws if the command fails. */
  run(...command: readonly string[]): Promise<string> {
    return outputOf(...this.enter, ...command);
  }

  /** Ends all processes of the sandbox. */
  async close(): Promise<void> {
    this.#owner.stdin?.end();
    await this.#closed;
  }
}
