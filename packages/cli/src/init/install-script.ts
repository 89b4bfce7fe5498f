/** The script that installs a node's folder on its machine. It is the same for all nodes and contains no user input. */

/** The text of `install.sh`. It completes all of its checks before it changes anything. */
export const INSTALL_SCRIPT = `#!/bin/sh
# Installs the KQueuey node in this folder as a systemd service, and starts it. Run it as root on the node's machine.
# It never overwrites a file, and it can be run again. With DESTDIR set, it only copies the files below that directory.
set -eu
folder=$(dirname "$0")
root=\${DESTDIR:-}
files="ca.crt tls.crt tls.key sealing.key access-keys.yaml kqueuey.yaml kqueuey.service"

fail() {
  printf 'install.sh: %s\\n' "$*" >&2
  exit 1
}

target_of() {
  case $1 in
    kqueuey.yaml) echo "$root/etc/$1" ;;
    kqueuey.service) echo "$root/etc/systemd/system/$1" ;;
    *) echo "$root/etc/kqueuey/$1" ;;
  esac
}

content_of() {
  case $1 in
    kqueuey.yaml) sed -e 's|: [.]/data$|: /var/lib/kqueuey|' -e 's|: [.]/|: /etc/kqueuey/|' "$folder/$1" ;;
    *) cat "$folder/$1" ;;
  esac
}

[ $# = 0 ] || fail "this script takes no arguments: it installs and starts the node in $folder"
if [ -z "$root" ]; then
  # This is the search path of a systemd service.
  PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
  [ -d /run/systemd/system ] ||
    fail "systemd is not running: start the node in $folder with kqueuey serve --config kqueuey.yaml"
  [ "$(id -u)" = 0 ] || fail "run this script as root, for example with sudo"
  program=$(command -v kqueuey) ||
    fail "kqueuey is not in $PATH: install it, or link it as /usr/local/bin/kqueuey"
  program=$(readlink -f "$program")
  case $program in
    /home/* | /root/* | /tmp/* | /var/tmp/*)
      fail "the service cannot read $program: install kqueuey under /opt or /usr/local" ;;
  esac
  kqueuey help init >/dev/null 2>&1 ||
    fail "$program is too old, or it finds no Node in $PATH: install the release that created this folder"
fi

[ ! -e "$folder/data" ] ||
  fail "the service would not use the data in $folder/data: move it to /var/lib/kqueuey, or delete it"
for file in $files; do
  target=$(target_of "$file")
  [ -r "$folder/$file" ] || fail "$folder/$file is missing: copy the node's whole folder"
  [ ! -e "$target" ] || [ "$(content_of "$file")" = "$(cat "$target")" ] ||
    fail "$target already exists with other content, so nothing was installed: check that this is the right machine"
done

umask 022
mkdir -p "$root/etc/systemd/system" "$root/etc/kqueuey"
for file in $files; do
  target=$(target_of "$file")
  case $file in
    *.key | access-keys.yaml) umask 077 ;;
    *) umask 022 ;;
  esac
  [ -e "$target" ] || content_of "$file" >"$target"
done
[ -z "$root" ] || exit 0

id kqueuey >/dev/null 2>&1 || useradd --system --user-group --home-dir /var/lib/kqueuey --shell /bin/false kqueuey
chown -R kqueuey /etc/kqueuey
systemctl daemon-reload
systemctl enable kqueuey
systemctl start kqueuey || fail "the node did not start: see journalctl --unit kqueuey"
echo "The node is running. You can now delete $folder from this machine, because it contains private keys."
`;
