/** Runs the renewal thread in virtual time. Its requests succeed without reaching the cluster, and are recorded. */
import type { Transport } from "../src/api/transport.ts";
import { noop } from "../src/async/noop.ts";
import { Pulse } from "../src/async/pulse.ts";
import { StandbyRenewer } from "../src/leases/standby-renewer.ts";
import { THREAD_HOST, type ThreadHost } from "../src/leases/thread-host.ts";
import type { FromThread, ToThread } from "../src/leases/thread-messages.ts";

interface VirtualThread {
  readonly transport: Transport;
  /** The timers of a blocked main thread never fire. Fake timers can make it misread the shared clock. */
  readonly main: { isBlocked: boolean; clockErrorMs: number };
  /** The length that each of the thread's renewals has requested for its first lease. */
  readonly threadRenewals: readonly number[];
  readonly counts: Record<
    "starts" | "ends" | "checks" | "wakes" | "heartbeats" | "cancelledPolls",
    number
  >;
}

/** Returns a transport whose clients have a renewal thread. */
export function withVirtualThread(direct: Transport): VirtualThread {
  const nowMs = (): number => direct.timers.nowMs();
  const main = { isBlocked: false, clockErrorMs: 0 };
  const schedule: ThreadHost["schedule"] = (ms, run) =>
    direct.timers.schedule(ms, () => void (main.isBlocked || run()));
  const pulse = new Pulse({ nowMs, schedule });
  const threadRenewals: number[] = [];
  const counts = { starts: 0, ends: 0, checks: 0, wakes: 0, heartbeats: 0, cancelledPolls: 0 };
  const start: ThreadHost["start"] = ({ memory }) => {
    counts.starts += 1;
    const [inbox, outbox]: [ToThread[], FromThread[]] = [[], []];
    const renewer = new StandbyRenewer(memory, {
      nowMs,
      post: (url, body) => {
        if (url.endsWith("/Receive")) counts.cancelledPolls += 1;
        if (url.endsWith("/Extend"))
          threadRenewals.push(JSON.parse(String(body)).entries[0].visibilityTimeoutMs);
        return Promise.resolve({ status: 200, text: "{}" });
      },
      receive: () => inbox.shift(),
      send: (message) => void outbox.push(message),
      exited: noop,
    });
    let cancelSleep: () => void = noop;
    const run = (): void => {
      cancelSleep();
      counts.checks += 1;
      renewer.run();
      cancelSleep = direct.timers.schedule(renewer.sleepMs, run);
    };
    run();
    return {
      post: (message) => void inbox.push(message),
      receive: () => outbox.shift(),
      wake: () => {
        counts.wakes += 1;
        cancelSleep();
        cancelSleep = direct.timers.schedule(0, run);
      },
      close: () => {
        counts.ends += 1;
        cancelSleep();
      },
    };
  };
  const host: ThreadHost = {
    sharedMs: () => nowMs() + main.clockErrorMs,
    start,
    schedule: (ms, run) => {
      counts.heartbeats += 1;
      return schedule(ms, run);
    },
    onPulse: (run) => {
      counts.heartbeats += 1;
      return pulse.onPulse(run, false);
    },
  };
  const transport = { ...direct, timers: { nowMs, wallMs: nowMs, schedule }, [THREAD_HOST]: host };
  return { transport, main, threadRenewals, counts };
}
