/** Entry point of a campaign's worker thread. It receives jobs and posts their outcomes, one at a time. */
import { parentPort } from "node:worker_threads";
import type { Job } from "./job.ts";
import { runJob } from "./run-job.ts";

parentPort?.on("message", (job: Job) => parentPort?.postMessage(runJob(job)));
