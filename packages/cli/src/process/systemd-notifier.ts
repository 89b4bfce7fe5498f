/**
 * Reports to systemd that a node has started, and then sends the keep-alive notifications of its watchdog, as described
 * in sd_notify(3). systemd starts the watchdog with the first notification, so a recovery may take any length of time.
 * The notifications come from a timer on the main thread, so they stop if the event loop hangs.
 *
 * Node cannot write to a Unix datagram socket, so the program `systemd-notify` sends them. A fork blocks the event loop
 * for a time that grows with the memory of the process. The node therefore starts one shell while it is still small,
 * and that shell runs the program for each line of its input. The shell exits when the node closes the pipe.
 */
import { spawn } from "node:child_process";
import type { Writable } from "node:stream";
import { errorMessage } from "@kqueuey/contract";

/** The dependencies of `SystemdNotifier`. */
export interface SystemdNotifierDeps {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Whether the node has finished the recovery of its data directory. */
  readonly hasStarted: () => boolean;
  /** Called for the first notification that cannot be sent. */
  readonly onFailure: (reason: string) => void;
}

const RELAY_SCRIPT = "while read -r fields; do systemd-notify $fields; done";
const START_POLL_MS = 50;
/** Several consecutive notifications may be late or lost before the watchdog expires. */
const NOTIFICATIONS_PER_TIMEOUT = 6;
const INTERVAL_MS_MAX = 10_000;

/** Notifies systemd until it is closed. It does nothing unless systemd has set NOTIFY_SOCKET. */
export class SystemdNotifier {
  readonly #deps: SystemdNotifierDeps;
  #relay: Writable | undefined;
  #timer: NodeJS.Timeout | undefined;
  #hasFailed = false;

  constructor(deps: SystemdNotifierDeps) {
    this.#deps = deps;
    if ((deps.env["NOTIFY_SOCKET"] ?? "") === "") return;
    this.#startRelay();
    this.#timer = setInterval(() => {
      if (deps.hasStarted()) this.#reportStart();
    }, START_POLL_MS).unref();
  }

  /** Stops the notifications and lets the shell exit. */
  close(): void {
    clearInterval(this.#timer);
    this.#relay?.end();
  }

  #reportStart(): void {
    clearInterval(this.#timer);
    this.#send("READY=1");
    // WATCHDOG_PID is not compared, because the unit's main process may be a wrapper, such as a version manager's shim.
    const timeoutMs = Number(this.#deps.env["WATCHDOG_USEC"]) / 1_000;
    if (!(timeoutMs > 0)) return;
    const intervalMs = Math.min(INTERVAL_MS_MAX, timeoutMs / NOTIFICATIONS_PER_TIMEOUT);
    // READY=1 is repeated, because the unit would never become active if the first notification were lost.
    this.#timer = setInterval(() => this.#send("READY=1 WATCHDOG=1"), intervalMs).unref();
  }

  #send(fields: string): void {
    if (this.#relay?.writable !== true) this.#startRelay();
    if (this.#relay?.writableNeedDrain === false) this.#relay.write(`${fields}\n`);
  }

  #startRelay(): void {
    const { NOTIFY_SOCKET, PATH } = this.#deps.env;
    try {
      const shell = spawn("/bin/sh", ["-c", RELAY_SCRIPT], {
        env: { NOTIFY_SOCKET, PATH },
        stdio: ["pipe", "ignore", "pipe"],
      });
      shell.on("error", (error) => this.#fail(error.message));
      shell.stdin.on("error", (error) => this.#fail(error.message));
      shell.stderr.on("data", (text: Buffer) => this.#fail(text.toString().trim()));
      this.#relay = shell.stdin;
    } catch (error) {
      // The process is out of memory or file descriptors. The next notification tries again.
      this.#fail(errorMessage(error));
    }
  }

  #fail(reason: string): void {
    if (!this.#hasFailed) this.#deps.onFailure(reason);
    this.#hasFailed = true;
  }
}
