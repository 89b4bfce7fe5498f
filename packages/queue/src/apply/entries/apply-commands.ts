/** Executes the commands of a log entry in order. A command whose request id is known gets its earlier outcome. */

import type { OutcomeSink } from "../../format/commands/outcome.ts";
import { isBatchHash } from "../../format/dedup/request-hash.ts";
import { validateCommand } from "../../format/entries/command-validation.ts";
import { workOf } from "../../format/entries/command-work.ts";
import { ENTRY_HEADER_BYTES } from "../../format/entries/entry.ts";
import type { Core } from "../../state/core.ts";
import { type Call, reject } from "../call.ts";
import { findRetryRecord } from "../dedup/known-requests.ts";
import { replay } from "../dedup/replay.ts";
import { keepForBatchKey } from "../partitions/sealed.ts";
import { dispatch } from "./dispatch.ts";

/** Executes the `count` commands of the entry that `call` has entered, and returns the number of message operations. */
export function applyCommands(
  core: Core,
  call: Call,
  count: number,
  sink: OutcomeSink | undefined,
): number {
  let at = ENTRY_HEADER_BYTES;
  let broken = false;
  let operations = 0;
  call.isOnlyCommand = count === 1;
  for (let ordinal = 0; ordinal < count; ordinal++) {
    const command = broken ? undefined : validateCommand(call.data, at);
    if (command?.ok) {
      call.begin(at);
      execute(core, call);
      if (command.queueId !== 0) core.unmeasured?.add(command.queueId);
      operations += workOf(call.data, command.operations, at);
      at += command.length;
    } else {
      // After a malformed command the start of the next one is unknown, so the rest are rejected too.
      broken = true;
      reject(core, call, "malformed");
    }
    if (sink !== undefined && call.outcome !== undefined) sink.outcome(ordinal, call.outcome);
  }
  return operations;
}

function execute(core: Core, call: Call): void {
  const id = call.requestId;
  if (id === undefined) {
    dispatch(core, call, execute);
    return;
  }
  const known = findRetryRecord(core, id);
  if (known !== undefined) {
    replay(core, call, known);
    return;
  }
  dispatch(core, call, execute);
  if (call.record.length > 0) {
    const { hasNarrowWindow } = call;
    core.requests.record(id, call.record.view(), { now: core.now, hasNarrowWindow });
    // The tag precedes the hash.
    if (call.spec.replay === "sent" && isBatchHash(id, 1))
      keepForBatchKey(core, core.queues.get(call.queueId));
  }
}
