/**
 * Detects which kinds of fault injection this host supports. Each function returns the reason why a capability is
 * unavailable, or undefined, so that a skipped test can report it. Each capability is probed once by trying it, because
 * root in a container may lack privileges.
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runSync } from "./command.ts";

/** Disables every capability, to check that the remaining tests run on an unprivileged host. */
const ALL_DISABLED = process.env["SYSTEM_TEST_WITHOUT_RIGHTS"] === "1";

/** Probes for network namespaces, veth pairs and packet filters. */
export const namespacesUnavailable: () => string | undefined = probeOnce(
  "network namespaces",
  () => {
    const name = `kqp${process.pid}`;
    const namespace = `kqueuey-try-${process.pid}`;
    return attempt(
      [
        ["ip", "netns", "add", namespace],
        ["ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", namespace],
        ["tc", "qdisc", "add", "dev", name, "clsact"],
        ["tc", "filter", "add", "dev", name, "ingress", "bpf", "da", "bytecode", "1,6 0 0 0"],
        [
          "tc",
          "qdisc",
          "add",
          "dev",
          name,
          "root",
          "tbf",
          "rate",
          "1mbit",
          "burst",
          "8kb",
          "latency",
          "1ms",
        ],
        ["nsenter", `--net=/run/netns/${namespace}`, "--", "true"],
      ],
      [["ip", "netns", "del", namespace]],
    );
  },
);

/** Probes for runc, Docker's init program and private namespaces. It changes nothing outside those namespaces. */
export const containersUnavailable: () => string | undefined = probeOnce("containers", () =>
  attempt(
    [
      ["runc", "--version"],
      ["tini-static", "--version"],
      ["curl", "--version"],
      ["unshare", "--net", "--pid", "--fork", "--mount-proc", "ip", "link", "add", "type", "veth"],
    ],
    [],
  ),
);

/** Probes for the kernel's network emulator, which injects delay. */
export const netemUnavailable: () => string | undefined = probeOnce("tc netem", () => {
  const name = `kqe${process.pid}`;
  return attempt(
    [
      ["ip", "link", "add", name, "type", "veth", "peer", "name", `${name}b`],
      ["tc", "qdisc", "add", "dev", name, "root", "netem", "delay", "1ms"],
    ],
    [["ip", "link", "del", name]],
  );
});

/** Probes for loop-mounted file systems that can be frozen. */
export const disksUnavailable: () => string | undefined = probeOnce("mounted disk images", () =>
  withImage((image, mount) =>
    attempt(
      [
        ["mkfs.ext4", "-q", "-F", image],
        ["mount", "-o", "loop", image, mount],
        ["fsfreeze", "--freeze", mount],
        ["fsfreeze", "--unfreeze", mount],
      ],
      [["umount", mount]],
    ),
  ),
);

/** Probes for the file system shutdown that simulates a power failure by discarding unsynced data. */
export const powerLossUnavailable: () => string | undefined = probeOnce(
  "simulated power failure",
  () =>
    withImage((image, mount) =>
      attempt(
        [
          ["mkfs.ext4", "-q", "-F", image],
          ["mount", "-o", "loop", image, mount],
          ["perl", "-e", SHUTDOWN_PROGRAM, mount],
        ],
        [["umount", mount]],
      ),
    ),
);

/** Probes for limiting one process's writes per second to one disk. */
export const throttlingUnavailable: () => string | undefined = probeOnce("slow disks", () => {
  const file = "/sys/fs/cgroup/blkio/blkio.throttle.write_iops_device";
  return disksUnavailable() ?? (existsSync(file) ? undefined : `${file} does not exist`);
});

/**
 * A Perl program that issues EXT4_IOC_SHUTDOWN without a journal flush on each mount given as an argument. No further
 * write reaches the image, and the contents of the page cache are lost.
 */
export const SHUTDOWN_PROGRAM: string = [
  "for (@ARGV) { open(my $d, '<', $_) or die $!; push @open, $d; }",
  "for (@open) { my $flag = pack('L', 2); ioctl($_, 0x8004587D, $flag) or die $!; }",
].join(" ");

function probeOnce(what: string, find: () => string | undefined): () => string | undefined {
  let known: { readonly reason: string | undefined } | undefined;
  return () => {
    known ??= {
      reason: ALL_DISABLED ? `${what}: SYSTEM_TEST_WITHOUT_RIGHTS is set` : reasonOf(what, find),
    };
    return known.reason;
  };
}

function reasonOf(what: string, find: () => string | undefined): string | undefined {
  if (process.platform !== "linux") return `${what}: requires Linux`;
  if (process.getuid?.() !== 0) return `${what}: requires root`;
  const reason = find();
  return reason === undefined ? undefined : `${what}: ${reason}`;
}

type Command = readonly [string, ...string[]];

/** Runs `steps` until one fails, and then always runs `undo`. Returns the reason for the failure, if any. */
function attempt(steps: readonly Command[], undo: readonly Command[]): string | undefined {
  try {
    for (const [command, ...args] of steps) runSync(command, ...args);
    return undefined;
  } catch (error) {
    return error instanceof Error ? error.message.split("\n").slice(0, 2).join(" ") : String(error);
  } finally {
    for (const [command, ...args] of undo) {
      try {
        runSync(command, ...args);
      } catch {
        // The step that this command undoes may not have run.
      }
    }
  }
}

function withImage(
  probe: (image: string, mount: string) => string | undefined,
): string | undefined {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-try-"));
  try {
    const image = join(folder, "image");
    runSync("truncate", "--size", "16M", image);
    const mount = join(folder, "mount");
    runSync("mkdir", mount);
    return probe(image, mount);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
