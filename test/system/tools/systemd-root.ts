/** Builds the Debian file system from which the hosts of the rehearsal boot systemd. */
import type { Tool } from "./cache.ts";
import { run } from "./run.ts";

// debootstrap mounts /proc and /sys below its target. In a mount namespace, those mounts cannot outlive it.
// Without a machine id, each host generates its own.
const BUILD = `trap 'rm -rf --one-file-system root' EXIT
unshare --mount debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus,sudo bookworm root
rm -rf --one-file-system root/dev root/proc root/usr/share/doc root/usr/share/locale root/var/cache/apt root/var/lib/apt
rm -f root/var/lib/dbus/machine-id root/etc/hostname root/etc/resolv.conf
mkdir root/dev root/proc
: >root/etc/machine-id
tar -cf root.tar -C root .`;

/** The file system ends up in `FOLDER/root.tar`. */
export const SYSTEMD_ROOT: Tool = {
  name: "systemd-root",
  fingerprint: BUILD,
  requires: [
    ["systemd-nspawn", "--version"],
    ["debootstrap", "--version"],
    // This command fails without the privileges that debootstrap and systemd-nspawn need.
    ["unshare", "--mount", "--net", "--pid", "--fork", "true"],
  ],
  install: (cwd) => run("sh", ["-ec", BUILD], { cwd }),
};
