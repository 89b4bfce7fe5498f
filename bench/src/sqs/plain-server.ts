/** Measures the baseline for W7: the current cost of a SendMessageBatch on a server that stores nothing. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { textSource } from "../bodies.ts";
import { usageOf } from "../resource-usage.ts";
import { killOnExit } from "../systems/system.ts";
import { BATCH } from "./driver.ts";
import { RawSqsDriver } from "./raw-driver.ts";

const SERVER = fileURLToPath(new URL("./plain-server.mjs", import.meta.url));
/** Enough calls for V8 to optimise the server before the measurement starts. */
const WARM_UP_CALLS = 30_000;
const CALLS = 20_000;

/** Returns the server's CPU time in µs per call of ten messages of `bodyBytes`, with `callers` concurrent callers. */
export async function plainServerMicros(callers: number, bodyBytes: number): Promise<number> {
  const child = fork(SERVER);
  killOnExit(child);
  const died = once(child, "exit").then(() =>
    Promise.reject(new Error("the baseline server exited")),
  );
  const [port] = await Promise.race([once(child, "message"), died]);
  const url = `http://127.0.0.1:${port}`;
  const drivers = await Promise.all(
    Array.from({ length: callers }, () => RawSqsDriver.open(url, `${url}/q`, undefined)),
  );
  const body = textSource(bodyBytes);
  const call = async (calls: number): Promise<void> => {
    let left = calls;
    const work = async (driver: RawSqsDriver): Promise<void> => {
      while (left > 0) {
        left -= 1;
        await driver.sendBatch(Array.from({ length: BATCH }, body));
      }
    };
    await Promise.all(drivers.map(work));
  };
  await call(WARM_UP_CALLS);
  const pids = [child.pid ?? 0];
  const before = usageOf(pids).cpuSeconds;
  await call(CALLS);
  const micros = ((usageOf(pids).cpuSeconds - before) / CALLS) * 1e6;
  for (const driver of drivers) driver.close();
  child.kill("SIGKILL");
  return micros;
}
