/** Scenarios that saturate links of 2 Mbit/s, and check that each is used once and fairly. */
import type { Violation } from "../../src/checkers/checker.ts";
import {
  type LinkMeasurement,
  ROUND_TRIP_MS,
  SlowLinkCluster,
} from "../../test/harness/slow-link-cluster.ts";
import { statusOf, violationOf } from "./operations.ts";

const BYTES_PER_MS = 250;
const FAST_BYTES_PER_MS = 1_000_000;
const PACED = { bytesPerMs: BYTES_PER_MS, fragmentBytesMin: 2_048 };
const MESSAGE_BYTES = 1_000_000;
/** The time in which one message crosses a link. */
const MESSAGE_MS = MESSAGE_BYTES / BYTES_PER_MS;
const UTILIZATION_MIN = 0.8;
/** Allows for headers, heartbeats and the small sends. */
const OVERHEAD = 1.15;

/** Sends large messages to the leader, and then through a follower, for longer than a call's timeout. */
export function largeMessages(): readonly Violation[] {
  const links = new SlowLinkCluster(PACED, { pooling: { tailBytesMax: 0 } });
  const { leader } = links;
  const follower = links.fixture.aFollower();
  const direct = links.measure(leader, () => links.sendLarge(leader, 2, MESSAGE_BYTES));
  const forwarded = links.measure(follower, () => links.sendLarge(follower, 2, MESSAGE_BYTES));
  return [
    ...check(direct, {
      bytes: 4 * MESSAGE_BYTES * OVERHEAD,
      tookMs: (2 * MESSAGE_MS) / UTILIZATION_MIN,
      longestSmallSendMs: 5 * ROUND_TRIP_MS,
    }),
    ...check(forwarded, {
      bytes: 6 * MESSAGE_BYTES * OVERHEAD,
      longestSmallSendMs: 10 * ROUND_TRIP_MS,
    }),
  ];
}

/** Sends large frames without pacing: between nodes that lack it, and over a link that has just been fast. */
export function unpacedFrames(): readonly Violation[] {
  const older = new SlowLinkCluster({ bytesPerMs: 2 * BYTES_PER_MS });
  const follower = older.fixture.aFollower();
  const unpaced = older.measure(older.leader, () => older.sendLarge(follower, 1, MESSAGE_BYTES));
  const links = new SlowLinkCluster({ ...PACED, bytesPerMs: FAST_BYTES_PER_MS });
  const { leader } = links;
  links.sendLarge(leader, 6, MESSAGE_BYTES);
  links.setRate(BYTES_PER_MS);
  const send = (): LinkMeasurement =>
    links.measure(leader, () => links.sendLarge(leader, 1, MESSAGE_BYTES));
  return [
    ...check(unpaced, {}),
    ...check(send(), {}),
    ...check(send(), { longestSmallSendMs: 10 * ROUND_TRIP_MS }),
  ];
}

/** Lets a follower catch up from a snapshot, each of whose chunks takes longer than the follower waits for it. */
export function slowSnapshot(): readonly Violation[] {
  return catchUp(new SlowLinkCluster(PACED, { walSegmentBytes: 1_048_576 }), "wiped");
}

/** Lets a follower catch up from the log, which the leader has to probe first. */
export function slowCatchUp(): readonly Violation[] {
  return catchUp(
    new SlowLinkCluster(PACED, { checkpointEveryBytes: 64 * MESSAGE_BYTES }),
    "intact",
  );
}

function catchUp(links: SlowLinkCluster, disk: "wiped" | "intact"): readonly Violation[] {
  const { cluster, leader } = links;
  const count = 3;
  const follower = links.fixture.aFollower();
  cluster.crash(follower, "process");
  if (disk === "wiped") cluster.wipe(follower);
  links.setRate(FAST_BYTES_PER_MS);
  links.sendLarge(leader, 10 * count, MESSAGE_BYTES / 10);
  links.setRate(BYTES_PER_MS);
  // The follower needs a snapshot only once the leader has compacted its log.
  if (disk === "wiped") links.await(() => (statusOf(cluster, leader)?.firstIndex ?? 0) > 1);
  cluster.world.runFor(1_000);
  const index = cluster.replica(leader)?.machine.appliedIndex ?? 0;
  const measured = links.measure(leader, () => {
    cluster.start(follower);
    links.await(() => (cluster.replica(follower)?.machine.appliedIndex ?? 0) >= index);
  });
  return check(measured, {
    bytes: count * MESSAGE_BYTES * OVERHEAD,
    tookMs: (count * MESSAGE_MS) / UTILIZATION_MIN,
  });
}

/** Repairs a body that takes longer to arrive than a node waits for a silent peer. Both peers supply it. */
export function slowRepair(): readonly Violation[] {
  const links = new SlowLinkCluster(PACED, { cacheBytesMax: 0 });
  const { cluster, fixture, leader } = links;
  links.sendLarge(leader, 1, MESSAGE_BYTES);
  cluster.world.runFor(1_000);
  fixture.corruptBody(leader, "large-0");
  const measured = links.measure(leader, () => {
    fixture.beginReceive(leader, 60_000);
    links.await(() => cluster.trace.at(-1)?.includes('"repaired":1') === true);
  });
  return check(measured, {
    bytes: 2 * MESSAGE_BYTES * OVERHEAD,
    longestSmallSendMs: 5 * ROUND_TRIP_MS,
  });
}

/** Reports every figure that exceeds its limit. No scenario allows an election or a failed call. */
function check(measured: LinkMeasurement, limits: Partial<LinkMeasurement>): readonly Violation[] {
  const values = new Map(Object.entries(measured));
  return Object.entries({ elections: 0, failedCalls: 0, ...limits })
    .filter(([name, limit]) => values.get(name) > limit)
    .flatMap(([name, limit]) =>
      violationOf(
        "a slow link is used once, and fairly",
        `${name} is ${values.get(name)}, and may be at most ${Math.round(limit)}`,
      ),
    );
}
