/**
 * Stages both npm packages in the folder that is the only argument. An installation from the git URL consists of these
 * folders, whereas `npm run release` keeps only their tarballs.
 */
import { join } from "node:path";
import { exitWithUsageError } from "../flags.ts";
import { stageClient, stageCommand } from "./staging.ts";

const folder = process.argv[2] ?? exitWithUsageError("Name the output folder");
await stageClient(join(folder, "client"));
stageCommand(join(folder, "kqueuey"));
