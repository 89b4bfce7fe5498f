/** Tests that the client's own timers run although the client was first imported under a user's fake timers. */
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

const FAKES = {
  // Sinon's functions have the names of the real ones, and a clock that keeps those.
  Sinon: `
    const clock = {};
    const names = ["setTimeout", "clearTimeout", "setImmediate"];
    for (const name of names) {
      clock["_" + name] = timers[name];
      const fake = { [name]: () => ({ unref() {} }) }[name];
      globalThis[name] = timers[name] = Object.assign(fake, { clock });
    }
    const remove = () => names.forEach((name) => (globalThis[name] = timers[name] = clock["_" + name]));`,
  "node:test": `
    const { mock } = await import("node:test");
    mock.timers.enable();
    const remove = () => mock.timers.reset();`,
};

const urlOf = (path: string): string => JSON.stringify(new URL(path, import.meta.url));

// Without its heartbeat, the renewal thread considers the process blocked, and cancels all polls of its workers.
test.each(Object.entries(FAKES))(
  "heartbeats and time slices work after an import under the fake timers of %s",
  (_name, install) => {
    const program = `
      import { syncBuiltinESMExports } from "node:module";
      import timers from "node:timers";
      ${install}
      // A process that has not yet imported node:timers sees the fake functions too.
      syncBuiltinESMExports();
      const { WORKER_THREADS } = await import(${urlOf("../leases/thread-host.ts")});
      const { TimeSlice } = await import(${urlOf("../worker/time-slice.ts")});
      const { hostTime } = await import(${urlOf("./host-time.ts")});
      remove();
      const slice = new TimeSlice(hostTime, () => console.log("resumed"));
      slice.hasTimeLeft(0);
      slice.hasTimeLeft(1000);
      WORKER_THREADS.schedule(1, () => console.log("busy"));
      const limit = setTimeout(() => {}, 5000);
      WORKER_THREADS.onPulse(() => {
        console.log("idle");
        clearTimeout(limit);
      });`;
    const args = [...process.execArgv, "--no-warnings", "--input-type=module", "--eval", program];
    const output = execFileSync(process.execPath, args, { encoding: "utf8", timeout: 20_000 });
    expect(output.trim().split("\n").sort()).toEqual(["busy", "idle", "resumed"]);
  },
  30_000,
);
