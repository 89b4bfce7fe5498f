/** Entry point of the engine simulator's worker threads. */
import { execute } from "../run.ts";
import { serveJobs } from "./run-job.ts";

serveJobs(execute);
