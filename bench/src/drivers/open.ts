/** Selects the driver for a system. Drivers are imported on demand, because their client libraries are slow to load. */
import { QUEUE, type Target } from "../load-protocol.ts";
import type { Driver } from "./driver.ts";

/** Creates the driver that `target` names, and opens the benchmark's queue with it. */
export async function openDriver(target: Target): Promise<Driver> {
  const driver = await createDriver(target);
  await driver.open(QUEUE);
  return driver;
}

async function createDriver(target: Target): Promise<Driver> {
  switch (target.driver) {
    case "kqueuey":
      return new (await import("./kqueuey.ts")).KqueueyDriver(target);
    case "nats":
      return new (await import("./nats.ts")).NatsDriver(target);
    case "rabbitmq":
      return new (await import("./rabbitmq.ts")).RabbitmqDriver(target.addresses, target.replicas);
    case "bullmq":
      return new (await import("./bullmq.ts")).BullmqDriver(target);
    case "kafka":
    case "sqs":
      throw new Error(`there is no general driver for "${target.driver}"`);
  }
}
