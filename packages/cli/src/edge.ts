/** The entry point of an edge process. `kqueuey serve` starts it, and expects this file next to main.ts. */
import { runEdge, tuneV8 } from "@kqueuey/server";
import { packageVersion } from "./version.ts";

tuneV8();
runEdge(packageVersion());
