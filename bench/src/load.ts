/**
 * The load process of one subject. It stays up between samples, and responds to each `LoadCommand` with its
 * measurements. Any error ends the process, which fails the sample.
 */
import { openDriver } from "./drivers/open.ts";
import {
  BATCH_WINDOW,
  type LoadCommand,
  type Measurements,
  QUEUE,
  type Target,
} from "./load-protocol.ts";
import { BullmqApplications } from "./loads/bullmq-applications.ts";
import { Callers, CallWorkers } from "./loads/call-burst.ts";
import { ExcessSends } from "./loads/excess-sends.ts";
import { FailoverLoad } from "./loads/failover-load.ts";
import { FleetLoad } from "./loads/fleet/fleet-load.ts";
import { JobLoad } from "./loads/job-load.ts";
import { KqueueyApplications } from "./loads/kqueuey-applications.ts";
import { fill, NativeLoad } from "./loads/native-load.ts";
import { Bystander, NativeSenders } from "./loads/native-overload.ts";
import { QueuesLoad } from "./loads/queues-load.ts";
import { SqsLoad } from "./loads/sqs-load.ts";

const BATCHES = { batch: 1_000, senders: 8, receivers: 8, window: BATCH_WINDOW };
const SINGLE_MESSAGES = { batch: 1, senders: 32, receivers: 32, window: 5_000 };

const target: Target = JSON.parse(process.argv[2] ?? "");
const native = new NativeLoad();
const sqs = new SqsLoad(target.addresses, QUEUE);
const failover = new FailoverLoad(target);
const sends = new ExcessSends(target);
const callers = lazy(() => new Callers(target));
const callWorkers = lazy(() => new CallWorkers(target));
const nativeSenders = lazy(() => new NativeSenders(target));
const bystander = lazy(() => new Bystander(target));
const fleet = lazy(() => new FleetLoad(target));
const driver = lazy(() => openDriver(target));
const queues = lazy(() => new QueuesLoad(target));
const jobs = lazy(
  () =>
    new JobLoad(
      target.driver === "bullmq" ? new BullmqApplications(target) : new KqueueyApplications(target),
    ),
);

// A KQueuey cluster starts with its queue.
if (target.driver === "sqs") await sqs.createQueue();
process.on("disconnect", () => process.exit(0));
process.on("message", (command: LoadCommand) => {
  void execute(command).then((measurements) => process.send?.(measurements));
});
process.send?.({});

async function execute({ load, ms }: LoadCommand): Promise<Measurements> {
  switch (load.kind) {
    case "feature":
      return jobs().runFeature(load.feature, ms);
    case "check-feature":
      return jobs().checkFeature(load.feature);
    case "shop":
      return jobs().runShop(ms);
    case "batches":
      return native.run(await driver(), BATCHES, ms);
    case "single-messages":
      return native.run(await driver(), SINGLE_MESSAGES, ms);
    case "fill":
      return fill(await driver(), BATCHES, load.messages);
    case "sqs":
      return sqs.run(load, ms);
    case "queues":
      return queues().run(load, ms);
    case "fill-queues":
      return queues().fill(load.queues, load.batches);
    case "failover":
      return failover.start(load, ms);
    case "before-fault":
      return failover.resetMeters();
    case "after-fault":
      return failover.measurePauses(ms);
    case "count-losses":
      return failover.countLosses(ms);
    case "fleet":
      return fleet().execute(load, ms);
    case "start-call-workers":
      return callWorkers().start();
    case "steady-calls":
      return callers().warmUp(ms);
    case "call-burst":
      return callers().burst(load.calls);
    case "count-lost-leases":
      return callWorkers().countLostLeases(ms);
    case "connect-senders":
      return sends.connect(load.connections);
    case "send-capacity":
      return sends.measureCapacity(ms);
    case "excess-sends":
      return sends.offer(load.rate, ms);
    case "count-stored":
      return sends.countStored();
    case "create-overloaded-queues":
      return nativeSenders().createQueues();
    case "native-capacity":
      return nativeSenders().measureCapacity(ms);
    case "excess-native-sends":
      return nativeSenders().offer(load.rate, ms);
    case "check-stored":
      return nativeSenders().checkStored();
    case "store-bystander-jobs":
      return bystander().storeJobs(ms);
    case "run-bystander":
      return bystander().work(ms);
  }
}

function lazy<T>(create: () => T): () => T {
  let value: T | undefined;
  return () => {
    value ??= create();
    return value;
  };
}
