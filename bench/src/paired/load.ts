/**
 * The load process of one subject. It stays up between samples, and generates load only while a sample runs. Its only
 * argument is a `LoadTarget` in JSON, and it responds to each `LoadCommand` with the sample's measurements.
 */
import type { Driver } from "../driver.ts";
import { openDriver } from "../drivers/open.ts";
import type { Measurements } from "../load-protocol.ts";
import { latency } from "../workloads/latency.ts";
import { BODY_BYTES, type LoadCommand, type LoadTarget } from "./loads.ts";
import { NativeLoad } from "./native-load.ts";
import { SqsLoad } from "./sqs-load.ts";

/** The unmeasured start of a latency sample. */
const LATENCY_WARM_UP_SECONDS = 0.2;

const { target, queue }: LoadTarget = JSON.parse(process.argv[2] ?? "");
const sqs = new SqsLoad(target.addresses, queue);
const native = new NativeLoad();
let driver: Driver | undefined;

// A KQueuey cluster starts with its queue.
if (target.driver === "sqs") await sqs.createQueue();
process.on("disconnect", () => process.exit(0));
process.on("message", (command: LoadCommand) => {
  measure(command).then(
    (measurements) => process.send?.(measurements),
    (error: unknown) => {
      console.error(error);
      process.exit(1);
    },
  );
});
process.send?.({});

async function measure({ load, ms }: LoadCommand): Promise<Measurements> {
  if (load.kind === "sqs") return await sqs.run(load, ms);
  if (driver === undefined) {
    driver = await openDriver(target);
    await driver.open(queue);
  }
  if (load.kind === "native") return await native.run(driver, load, ms);
  const timing = { warmUpSeconds: LATENCY_WARM_UP_SECONDS, seconds: ms / 1_000 };
  return await latency(driver, { bodyBytes: BODY_BYTES, rate: load.rate, ...timing });
}
