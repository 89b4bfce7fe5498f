/**
 * The systemd unit of a node. It is part of the program, because not every installation has the `deploy` folder.
 * `deploy/systemd/kqueuey.service` is a snapshot of it, which the test of `kqueuey init` compares and updates.
 */

/** The text of `kqueuey.service`. */
export const UNIT_FILE = `# Runs one KQueuey node, as docs/operate/install.md describes.
# The kqueuey command, from the standalone archive or from npm, must be in /usr/local/bin or /usr/bin.
# The configuration is in /etc/kqueuey.yaml (see docs/reference/config.md). To check it, run
# \`kqueuey serve --config /etc/kqueuey.yaml --print-config\`.
# The user kqueuey must exist. A storageDirectory outside /var/lib/kqueuey must be listed in ReadWritePaths=.
[Unit]
Description=KQueuey node
Wants=network-online.target time-sync.target
# A node measures its downtime with the wall clock. Enable chrony-wait or systemd-time-wait-sync, which delay
# time-sync.target until the clock is synchronised.
After=network-online.target time-sync.target
# Keeps restarting the node, however long the cause of a failed start lasts.
StartLimitIntervalSec=0

[Service]
# The node reports its start after it has recovered its data, which may take any length of time.
Type=notify
TimeoutStartSec=infinity
# From then on, systemd restarts the node if its event loop hangs. The default signal would dump a core with secrets.
WatchdogSec=60
WatchdogSignal=SIGKILL
# The node sends its notifications by running systemd-notify.
NotifyAccess=all
SyslogIdentifier=kqueuey
# The variable would override the file, so it is set only if the file names no directory.
ExecStart=/bin/sh -c 'grep -q "^[^#]*storageDirectory" /etc/kqueuey.yaml || export KQUEUEY_STORAGE_DIRECTORY="$\${KQUEUEY_STORAGE_DIRECTORY:-/var/lib/kqueuey}"; exec kqueuey serve --config /etc/kqueuey.yaml'
# Reloads the access keys, encryption keys and certificates. A minimal system has no /bin/kill.
ExecReload=/bin/sh -c 'kill -HUP $$MAINPID'
Environment=UV_THREADPOOL_SIZE=12
User=kqueuey
StateDirectory=kqueuey
StateDirectoryMode=0700
Restart=always
RestartSec=1
# Must exceed drainTimeoutMs, so that a graceful shutdown can finish.
TimeoutStopSec=15
LimitNOFILE=65536
OOMScoreAdjust=-500
# The node replaces an edge process that the kernel has killed, so that must not stop the unit.
OOMPolicy=continue

# The node has no capabilities. For a port below 1024, add AmbientCapabilities=CAP_NET_BIND_SERVICE.
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
LockPersonality=yes
NoNewPrivileges=yes
PrivateDevices=yes
PrivateTmp=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHome=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectSystem=strict
RemoveIPC=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
SystemCallArchitectures=native
# V8 protects its compiled code with memory protection keys. Other calls fail instead of killing the node.
SystemCallFilter=@system-service pkey_alloc pkey_free pkey_mprotect
SystemCallErrorNumber=EPERM
UMask=0077

[Install]
WantedBy=multi-user.target
`;
