/** Runs the job workload on a simulated cluster under the faults of a plan, and then heals and drains the cluster. */

import {
  type AccessKey,
  decodeErrorPayload,
  decodeFrame,
  FRAME_KIND,
  type KQueueyError,
} from "@kqueuey/contract";
import type { RunReport } from "@kqueuey/sim/campaign";
import { PROMISES } from "../checks/findings.ts";
import { StackCluster } from "../cluster/stack-cluster.ts";
import { LetterApplication } from "../dead-letters/letter-application.ts";
import { FanInApplication } from "../fan-in/fan-in-application.ts";
import { FanInContext } from "../fan-in/fan-in-context.ts";
import { FlowApplication } from "../fan-in/flows/flow-application.ts";
import { FlowContext } from "../fan-in/flows/flow-context.ts";
import { runIncident } from "../incidents/run-incident.ts";
import { PATIENT_WAITS } from "../incidents/sustained-overload.ts";
import { TenantApplication } from "../tenants/tenant-application.ts";
import { TenantContext } from "../tenants/tenant-context.ts";
import { changeKey, setUpKeys } from "../workload/access-keys.ts";
import { awsPortsOf } from "../workload/aws-ports.ts";
import { JobWorkload } from "../workload/job-workload.ts";
import type { Application } from "../workload/ports.ts";
import { Bystander } from "./bystander.ts";
import { runCorrectedImports } from "./corrected-imports.ts";
import { runFlood } from "./flood.ts";
import { LeaseTap } from "./lease-tap.ts";
import { useManyQueues } from "./many-queues.ts";
import type { ConnectionFault, PlannedFault, StackPlan } from "./stack-plan.ts";
import { runTeardowns } from "./teardowns.ts";
import { UniqueJobs } from "./unique-jobs.ts";

const DRAIN_MS = 180_000;
/** A run that lasts longer than this after its faults has a call or a shutdown that never ends. */
const HANG_MS = 2 * DRAIN_MS;

/** Runs a plan. */
export function runStack(plan: StackPlan): Promise<RunReport> {
  return new StackRun(plan).execute();
}

class StackRun {
  readonly #plan: StackPlan;
  readonly #stack: StackCluster;
  readonly #tap: LeaseTap;
  readonly #features = new Set<string>();
  #keys: Readonly<Record<string, AccessKey>> = {};
  #load: JobWorkload | undefined;
  #refusedUntilMs = 0;

  constructor(plan: StackPlan) {
    this.#plan = plan;
    const isPatient = plan.incident?.kind === "sustainedOverload";
    this.#stack = new StackCluster(plan, isPatient ? { waits: PATIENT_WAITS } : {});
    const repartitions = plan.faults.some(({ kind }) => kind === "repartition");
    this.#tap = new LeaseTap(this.#stack, repartitions || plan.workload.partitions > 1);
  }

  async execute(): Promise<RunReport> {
    const stack = this.#stack;
    const { faultyMs, edges, secured, nodes, workload, incident } = this.#plan;
    const hang = async (): Promise<void> => {
      await stack.sleep(faultyMs + HANG_MS + (incident ? incident.durationMs + HANG_MS : 0));
      stack.report({
        checker: "drains",
        promise: PROMISES.drains,
        checkClass: "convergence",
        what: "a call or a shutdown hangs",
      });
    };
    await stack.run(() => Promise.race([this.#run(), hang()]));
    const result = stack.result();
    const counts = this.#load?.findings.counts ?? new Map<string, number>();
    const parts = {
      edges: edges > 0,
      secured,
      cluster: nodes > 1,
      partitions: workload.partitions > 1,
    };
    for (const [name, isOn] of Object.entries(parts))
      if (isOn && counts.has("ended")) this.#features.add(name);
    return {
      ...result,
      features: [...result.features, ...counts.keys(), ...this.#features],
      faults: result.faults + (incident ? (counts.get(incident.kind) ?? 0) : 0),
      acknowledged: counts.get("confirmed") ?? 0,
      tombstones: counts.get("ended") ?? 0,
    };
  }

  async #run(): Promise<void> {
    const stack = this.#stack;
    const { workload, secured, faults, faultyMs, hasBystander, flood, unique, seed } = this.#plan;
    if (secured) this.#keys = await setUpKeys(stack, workload.name);
    const load = new JobWorkload(workload, {
      nowMs: () => stack.nowMs,
      sleep: (ms) => stack.sleep(ms),
      start: (name) => this.#startApplication(name),
      log: (text) => stack.log(text),
      onViolation: (violation) => stack.report(violation),

      leases: this.#tap,
    });
    this.#load = load;
    const mayLackSpace = faults.some(({ kind }) => kind === "full-disk" || kind === "full-disks");
    const bystander =
      hasBystander === true ? new Bystander(stack, load.findings, mayLackSpace) : undefined;
    if (bystander !== undefined) await bystander.start();
    const uniqueJobs = unique && new UniqueJobs(stack, load.findings, seed);
    if (unique !== undefined) await uniqueJobs?.start(unique);
    const { fanIn, flows, letters, tenants } = this.#plan;
    const parents =
      fanIn && new FanInApplication(new FanInContext(stack, fanIn, load.findings, seed));
    if (parents !== undefined) await parents.start();
    const flowApplication =
      flows && new FlowApplication(new FlowContext(stack, flows, load.findings, seed));
    if (flowApplication !== undefined) await flowApplication.start();
    const operator = letters && new LetterApplication(stack, letters, load.findings, seed);
    if (operator !== undefined) await operator.start();
    const tenantApplication =
      tenants && new TenantApplication(new TenantContext(stack, tenants, load.findings, seed));
    if (tenantApplication !== undefined) await tenantApplication.start();
    await load.start();
    void this.#tap.watchNodes();
    const { importPartitions: partitions } = this.#plan;
    const faultsEndMs = stack.nowMs + faultyMs;
    const isRunning = (): boolean => stack.nowMs < faultsEndMs;
    const imports =
      partitions && runCorrectedImports(stack, load.findings, { partitions, isRunning });
    const teardowns = this.#plan.hasTeardowns && runTeardowns(stack, load.findings, isRunning);
    const operating = operator?.run(isRunning);
    const tenantRounds = tenantApplication?.run(isRunning);
    flowApplication?.run(isRunning);
    const checking = this.#plan.checksHolders === true ? load.checkHolders() : undefined;
    for (const fault of faults) if (fault.atMs < faultyMs) void this.#inject(load, fault);
    await stack.sleep(faultyMs);
    void load.stopSending();
    uniqueJobs?.stopSending();
    parents?.stopSending();
    // Healing would cut short the outages of workers, whose lengths are drawn relative to their leases.
    await stack.until(() => stack.nowMs >= this.#refusedUntilMs);
    await stack.heal();
    const drains = [load.drain(DRAIN_MS), uniqueJobs?.drain(), parents?.drain()];
    drains.push(tenantRounds?.then(() => tenantApplication?.drain()));
    drains.push(flowApplication?.drain());
    await Promise.all([...drains, checking, imports, teardowns, operating]);
    if (flood !== undefined) await runFlood(stack, flood, load.findings);
    await bystander?.stop();
    this.#tap.stopWatching();
    const { incident, cacheCap } = this.#plan;
    if (cacheCap !== undefined) await useManyQueues(stack, load.findings);
    if (incident !== undefined) await runIncident(stack, incident, load.findings, seed);
  }

  #startApplication(name: string): Application {
    const stack = this.#stack;
    const tap = this.#tap;
    const app = stack.spawn(name, { hasRenewalThread: this.#plan.hasRenewalThreads === true });
    const accessKey = this.#keys[name.replace(/-\d+$/, "")];
    app.onFrame = (bytes) => {
      const { kind, payloadStart } = decodeFrame(bytes);
      if (kind === FRAME_KIND.error) this.#countRefusal(decodeErrorPayload(bytes, payloadStart));
      else if (name.startsWith("worker")) tap.readFrame(name, bytes);
    };
    app.onRequest = (bytes) => tap.readRequest(bytes);
    const watchReceive =
      (fromMs = stack.nowMs) =>
      () => {
        // An SQS consumer does not repeat a receive, so it never learns of the leases in a lost response.
        tap.missed(fromMs);
        tap.cutOff(name, this.#plan.workload.leaseMs);
      };
    return {
      client: app.client(accessKey && { accessKey }),
      aws: awsPortsOf(app, accessKey, watchReceive),
      sleep: (ms) => app.sleep(ms),
      freeze: (ms) => {
        tap.cutOff(name, ms);
        app.freeze(ms);
      },
      block: (ms) => {
        // The renewal thread starts only with the first lease, so it may be unable to stand in.
        tap.cutOff(name, ms);
        app.block(ms);
      },
      kill: () => {
        tap.cutOff(name, Number.POSITIVE_INFINITY);
        if (this.#plan.workload.workers.includes("sqs")) tap.missed(stack.nowMs);
        app.kill();
      },
      exit: () => app.kill(),
    };
  }

  #countRefusal(error: KQueueyError): void {
    if (error.code === "THROTTLED") this.#features.add("throttled");
    if (error.code === "STORAGE_FULL") this.#features.add("diskShortage");
    if (error.message.includes("memory")) this.#features.add("memoryShortage");
  }

  async #inject(load: JobWorkload, fault: PlannedFault): Promise<void> {
    const stack = this.#stack;
    await stack.sleep(fault.atMs);
    if (fault.kind === "kill-edge") this.#tap.missed(stack.nowMs);
    if (fault.kind === "go-away") this.#tap.cutOff(undefined, fault.graceMs);
    if (fault.kind === "worker-action") load.act(fault.action);
    else if (fault.kind === "repartition") load.repartition(fault.partitions);
    else if (fault.kind === "key-change") await changeKey(stack, fault, load.findings);
    else if (
      fault.kind === "lost-response" ||
      fault.kind === "late-frame" ||
      fault.kind === "unreachable"
    )
      this.#disturbConnection(load, fault);
    else stack.inject({ ...fault, atMs: 0 });
  }

  #disturbConnection(load: JobWorkload, { worker, reaction, ...fault }: ConnectionFault): void {
    const stack = this.#stack;
    const process = load.workerName(worker ?? 0) ?? "";
    const aimed =
      worker === undefined && fault.kind !== "unreachable" ? fault : { ...fault, process };
    stack.inject({ ...aimed, atMs: 0 }, ({ name }) => {
      if (fault.kind === "late-frame") this.#tap.cutOff(name, fault.delayMs);
      else {
        const ms = fault.kind === "unreachable" ? fault.durationMs : fault.refuseMs;
        this.#tap.cutOff(name, ms);
        this.#refusedUntilMs = Math.max(this.#refusedUntilMs, stack.nowMs + ms);
      }
      if (worker !== undefined && reaction) load.act({ ...reaction, worker });
    });
  }
}
