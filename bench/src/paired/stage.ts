/** A stage measures those rows of the main benchmarks that can share their clusters and their warm-up. */
import type { Method } from "./method.ts";
import type { RowTable } from "./row-table.ts";
import type { StartSubject } from "./subject.ts";

/** What a stage needs to start subjects and to report its rows. */
export interface StageDeps {
  readonly method: Method;
  readonly table: RowTable;
  readonly start: StartSubject;
}
