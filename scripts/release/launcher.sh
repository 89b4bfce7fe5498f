#!/bin/sh
# Runs KQueuey on the Node.js runtime of the standalone archive, in which this file is bin/kqueuey.
# The runtime replaces this shell, so signals reach it directly. The script needs no program on the PATH.

# The subshell keeps its variables away from the environment, which the commands of `kqueuey work` inherit.
_kqueuey_root=$(
  case $0 in
    /*) file=$0 ;;
    *) file=./$0 ;;
  esac
  while [ -L "$file" ]; do
    target=$(command -p readlink "$file") || exit
    case $target in
      /*) file=$target ;;
      *) file=${file%/*}/$target ;;
    esac
  done
  cd -P "${file%/*}/.." && pwd -P
) || exit

if [ ! -x "$_kqueuey_root/runtime/node" ]; then
  printf 'kqueuey: %s is missing or not executable. %s\n' "$_kqueuey_root/runtime/node" \
    "Keep the unpacked folder together, and link to bin/kqueuey instead of copying it." >&2
  exit 1
fi

# NODE_OPTIONS is meant for the user's own programs, so it is set aside for the commands of `kqueuey work`.
if [ "${NODE_OPTIONS+set}" ]; then
  export _KQUEUEY_NODE_OPTIONS="$NODE_OPTIONS"
  unset NODE_OPTIONS
fi
export _KQUEUEY_LAUNCHER="$0"

exec "$_kqueuey_root/runtime/node" "$_kqueuey_root/bundle/main.js" "$@"
