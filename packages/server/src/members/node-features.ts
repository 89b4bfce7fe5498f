/** The features that this process supports, which it reports to its peers and when it joins a cluster. */
import { FEATURES, FEATURES_WITH_GROUPS } from "@kqueuey/replica";
import { TEST_GROUPS_VARIABLE } from "../config/load.ts";

/** Returns the names of the features. */
export function nodeFeatures(): readonly string[] {
  return process.env[TEST_GROUPS_VARIABLE] === "1" ? FEATURES_WITH_GROUPS : FEATURES;
}
