/**
 * Builds the Debian file system of the base image with which the tests build the Dockerfile, so that they need no image
 * registry. The first stage of debootstrap is enough, because Node and a shell run without configured packages.
 */
import type { Tool } from "./cache.ts";
import { run } from "./run.ts";

// buildah's vfs driver copies the whole file system for each container, so unused files are left out.
// Inside a container, debootstrap makes /proc a symbolic link, on which buildah cannot mount anything.
const BUILD = `trap 'rm -rf --one-file-system root' EXIT
debootstrap --foreign --variant=minbase bookworm root
rm -rf --one-file-system root/debootstrap root/dev root/proc root/usr/share root/var
printf '%s\\n' root:x:0:0::/root:/bin/sh node:x:1000:1000::/nonexistent:/bin/sh >root/etc/passwd
printf '%s\\n' root:x:0: node:x:1000: >root/etc/group
tar -cf root.tar -C root .`;

/** The file system ends up in `FOLDER/root.tar`. */
export const DEBIAN_ROOT: Tool = {
  name: "debian-root",
  fingerprint: BUILD,
  requires: [
    ["buildah", "--version"],
    ["debootstrap", "--version"],
    // This command fails without the privileges that debootstrap and buildah need.
    ["unshare", "--mount", "--uts", "true"],
  ],
  install: (cwd) => run("sh", ["-ec", BUILD], { cwd }),
};
