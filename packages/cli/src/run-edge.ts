/** Runs an edge in this process. */
import { runEdge, tuneV8 } from "@kqueuey/server";
import { packageVersion } from "./version.ts";

tuneV8();
runEdge(packageVersion());
