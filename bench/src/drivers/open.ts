/** Selects the driver for a system. Drivers are imported on demand, because their client libraries are slow to load. */
import type { Driver } from "../driver.ts";
import type { Target } from "../load-protocol.ts";

/** Creates the driver that `target` names. The caller then opens a queue with it. */
export async function openDriver(target: Target): Promise<Driver> {
  const first = target.addresses[0] ?? "";
  switch (target.driver) {
    case "kqueuey":
      return new (await import("./kqueuey.ts")).KqueueyDriver(target.addresses);
    case "nats":
      return new (await import("./nats.ts")).NatsDriver(target.addresses, target.replicas);
    case "nats-lean":
      return new (await import("./nats-lean.ts")).NatsLeanDriver(target.addresses, target.replicas);
    case "rabbitmq":
      return new (await import("./rabbitmq.ts")).RabbitmqDriver(target.addresses, target.replicas);
    case "redis-streams":
      return new (await import("./redis-streams.ts")).RedisStreamsDriver(first);
    case "bullmq":
      return new (await import("./bullmq.ts")).BullmqDriver(first);
    case "pg-boss":
      return new (await import("./pg-boss.ts")).PgBossDriver(first);
    case "beanstalkd":
      return new (await import("./beanstalkd.ts")).BeanstalkdDriver(Number(first));
    case "kafka":
    case "celery":
    case "sqs":
      throw new Error(`there is no general driver for "${target.driver}"`);
  }
}
