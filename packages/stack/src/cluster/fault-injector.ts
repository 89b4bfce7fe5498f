/** Injects the faults of one fault phase. It passes those of nodes, disks and peer links on to the nemesis. */
import { describeFault, FAULT_PREFIX, Nemesis } from "@kqueuey/sim";
import type { ClientNetwork } from "./client-network.ts";
import type { ClusterPlan } from "./cluster-plan.ts";
import type { GoAway, StackFault } from "./stack-fault.ts";

/** Schedules faults until `heal` is called. */
export class FaultInjector {
  readonly nemesis: Nemesis;
  readonly #network: ClientNetwork;
  readonly #injected: string[] = [];
  #isHealed = false;

  constructor(network: ClientNetwork, plan: ClusterPlan) {
    this.#network = network;
    this.nemesis = new Nemesis(network.sim, plan.network);
  }

  /** The kind of each fault that has taken effect. */
  get injected(): readonly string[] {
    return [...this.#injected, ...this.nemesis.injectedKinds];
  }

  inject(fault: StackFault, onEffect: (process: string) => void): void {
    const network = this.#network;
    const tookEffect = (process: string): void => {
      this.#injected.push(fault.kind);
      onEffect(process);
    };
    if (fault.kind === "lost-response" || fault.kind === "late-frame") {
      this.#schedule(fault, () => network.arm(fault, tookEffect));
    } else if (fault.kind === "unreachable") {
      this.#schedule(fault, () => {
        network.refuse(fault.process, fault.durationMs);
        tookEffect(fault.process);
      });
    } else if (fault.kind === "kill-edge") {
      this.#schedule(fault, () => {
        if (network.servers.get(fault.node)?.killEdge(fault.edge) === true)
          this.#injected.push(fault.kind);
      });
    } else if (fault.kind === "go-away") this.#schedule(fault, () => this.#goAway(fault));
    else this.nemesis.begin([fault]);
  }

  /** Ends the faults in progress, and cancels those that have not begun. */
  heal(): void {
    this.#isHealed = true;
    this.#network.heal();
    this.nemesis.healMajority([]);
  }

  #goAway({ kind, node, graceMs }: GoAway): void {
    const network = this.#network;
    const leaving = [...network.connections]
      .map(({ ends }) => ends)
      .filter((ends) => ends.node === node);
    for (const listener of new Set(leaving.map((ends) => ends.listener)))
      listener?.loop.enter(() => listener.port.goAway());
    network.sim.world.schedule(graceMs, () => network.reset((ends) => leaving.includes(ends)));
    if (leaving.length > 0) this.#injected.push(kind);
  }

  #schedule(fault: StackFault, apply: () => void): void {
    const { sim } = this.#network;
    const begin = (): void => {
      if (this.#isHealed) return;
      sim.log(undefined, FAULT_PREFIX + describeFault(fault));
      apply();
    };
    // A script expects an immediate fault to affect its very next request.
    if (fault.atMs === 0) begin();
    else sim.world.schedule(fault.atMs, begin);
  }
}
