/** Planted bugs in the use of slow links. They send data twice, delay small messages or cause elections. */
import type { Patch, PlantedBug } from "../bug.ts";
import type { ScenarioName } from "../scenario-name.ts";
import { faultFree } from "../tuning.ts";

/** The planted bugs of slow links. */
export const SLOW_LINK_BUGS: readonly PlantedBug[] = [
  bug("snapshot-chunk-is-sent-again", "slow-snapshot", {
    file: "replica/src/links/peer-links.ts",
    find: "!sender.isInTransit(frame)",
    replace: "true",
  }),
  bug("probe-repeats-a-large-entry", "slow-catch-up", {
    file: "raft/src/replication.ts",
    find: "bytes <= PROBE_BYTES_MAX",
    replace: "true",
  }),
  bug("large-frames-fill-the-socket", "large-messages", {
    file: "replica/src/links/link-sender.ts",
    find: "!this.window.isOpen",
    replace: "false",
  }),
  bug("large-command-blocks-the-log", "large-messages", {
    file: "replica/src/routing/command-stager.ts",
    find: "receiving.length <= spareVoters",
    replace: "true",
  }),
  bug("call-times-out-during-its-transfer", "large-messages", {
    file: "replica/src/routing/router.ts",
    find: " && !this.#isTransferring(call)",
    replace: "",
  }),
  bug("partial-frame-is-no-contact", "unpaced-frames", {
    file: "raft/src/partial-frames.ts",
    find: "repeatAcknowledgement(core);",
    replace: "",
  }),
  bug("repair-gives-up-during-the-response", "slow-repair", {
    file: "replica/src/repair/peer-repair.ts",
    find: "this.#isResponseArriving(repair)",
    replace: "false",
  }),
];

function bug(name: string, scenario: ScenarioName, patch: Patch): PlantedBug {
  const promise = "a slow link is used once, and fairly";
  return {
    name,
    promise,
    scenario,
    patches: [patch],
    caughtBy: ["scenario"],
    plan: faultFree,
    seedsMax: 1,
  };
}
