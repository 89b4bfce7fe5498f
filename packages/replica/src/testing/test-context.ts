/** Builds the real context of a leader for the tests of its tasks. */
import { LEVEL_MAX } from "@kqueuey/queue";
import {
  createLeaderContext,
  type LeaderContext,
  type LeaderContextDeps,
} from "../proposals/leader-context.ts";

/** By default, the leader never steps down, deferred steps run at once, and calls get no reply. */
export function testContext(
  deps: Pick<LeaderContextDeps, "machine" | "append"> & Partial<LeaderContextDeps>,
): LeaderContext {
  return createLeaderContext({
    isStopped: () => false,
    call: () => undefined,
    later: (task) => task(),
    supportedLevel: () => LEVEL_MAX,
    mandatoryLevel: () => 0,
    ...deps,
  });
}
