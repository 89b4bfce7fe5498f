/** Entry point of a campaign's worker thread. It receives jobs and posts their outcomes, one at a time. */
import { parentPort } from "node:worker_threads";
import { runJob } from "./run-job.ts";
import type { Job } from "./trial.ts";

parentPort?.on("message", (job: Job) => parentPort?.postMessage(runJob(job)));
