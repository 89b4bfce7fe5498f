/**
 * The auditor's model of the list of partitions that group 0 keeps for one queue. It decides when a name becomes active
 * or free, and whether the queue may be partitioned again. It also tells which version all partitions have.
 */

interface ListedPartition {
  readonly id: number;
  stage: "creating" | "open" | "sealing" | "sealed";
  /** The version of the queue that the partition's group is known to have. */
  confirmed: number;
  /** True once the partition has drained. It then needs no further versions. */
  isFinished?: true;
}

const GENERATIONS_MAX = 4;

/** The generations of one queue. */
export class Generations {
  /** Oldest first. A generation leaves the list with its last partition. */
  #generations: ListedPartition[][] = [];
  /** The version of the queue that seals the previous generation. */
  #sealingVersion = 0;

  /** A queue that existed before it was partitioned is its own first generation. */
  constructor(own?: Omit<ListedPartition, "stage">) {
    if (own !== undefined) this.#generations.push([{ stage: "open", ...own }]);
  }

  /** The number of partitions in the newest generation. */
  get count(): number {
    return this.#generations.at(-1)?.length ?? 0;
  }

  /** The reason why no generation can be added now, if there is one. */
  get obstacle(): string | undefined {
    if (this.#inStage("creating").length + this.#inStage("sealing").length > 0)
      return "wrong-state";
    return this.#generations.length >= GENERATIONS_MAX ? "limit-reached" : undefined;
  }

  /** The version that all partitions have, or undefined during a change of generation. */
  get confirmed(): number | undefined {
    if (this.obstacle === "wrong-state") return undefined;
    const needed = this.#generations.flat().filter(({ isFinished }) => isFinished !== true);
    return Math.min(...needed.map(({ confirmed }) => confirmed));
  }

  /** Records that a sealed partition has drained. */
  finish(id: number): void {
    for (const each of this.#inStage("sealed")) if (each.id === id) each.isFinished = true;
  }

  add(ids: readonly number[]): void {
    this.#generations.push(ids.map((id) => ({ id, stage: "creating", confirmed: 0 })));
  }

  /** Records that a partition has a version. Returns false if that was known. */
  confirm(id: number, version: number): boolean {
    const partition = this.#generations.flat().find((each) => each.id === id);
    if (partition === undefined || version <= partition.confirmed) return false;
    partition.confirmed = version;
    if (partition.stage === "sealing" && version >= this.#sealingVersion)
      partition.stage = "sealed";
    return true;
  }

  allHave(version: number): boolean {
    return this.#generations.flat().every(({ confirmed }) => confirmed === version);
  }

  /** A new generation opens when all its partitions have the queue's current version. */
  isReadyToOpen(version: number): boolean {
    const created = this.#inStage("creating");
    return created.length > 0 && created.every(({ confirmed }) => confirmed === version);
  }

  /** Opens the newest generation and returns the queue's version, which rises if there are partitions to seal. */
  open(version: number): number {
    const previous = this.#inStage("open");
    for (const partition of previous) partition.stage = "sealing";
    for (const partition of this.#inStage("creating")) partition.stage = "open";
    this.#sealingVersion = previous.length > 0 ? version + 1 : version;
    return this.#sealingVersion;
  }

  /** Removes a sealed partition. Returns false if there is none with this id. */
  remove(id: number): boolean {
    if (!this.#inStage("sealed").some((each) => each.id === id)) return false;
    this.#generations = this.#generations
      .map((partitions) => partitions.filter((each) => each.id !== id))
      .filter((partitions) => partitions.length > 0);
    return true;
  }

  #inStage(stage: ListedPartition["stage"]): ListedPartition[] {
    return this.#generations.flat().filter((each) => each.stage === stage);
  }
}
