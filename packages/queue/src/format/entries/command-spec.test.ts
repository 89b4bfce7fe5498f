/** Tests the rules that protect a command or a command form that is added to the command table. */

import { expect, expectTypeOf, test } from "vitest";
import { COMMAND_FORMS } from "../../../test/command-forms.ts";
import type { CommandKind } from "../commands/command.ts";
import { LEVEL_MAX } from "../limits.ts";
import type { CommandRow } from "./command-row.ts";
import { commandLevel, commandSpec } from "./command-spec.ts";
import type { COMMANDS } from "./command-table.ts";
import { ENTRY_VERSION_MAX } from "./entry.ts";

test("the next entry version requires the next feature level, whatever else its row says", () => {
  const next = ENTRY_VERSION_MAX + 1;
  for (const [name, command] of Object.entries(COMMAND_FORMS)) {
    for (const version of [next, () => next]) {
      const spec = { ...commandSpec(command), version };
      expect(commandLevel(spec, command), name).toBe(LEVEL_MAX + 1);
    }
  }
});

test("a command without a row, or a row without a version or bodies, does not compile", () => {
  expectTypeOf<typeof COMMANDS>().toExtend<Record<CommandKind, CommandRow>>();
  expectTypeOf<Omit<CommandRow, "version">>().not.toExtend<CommandRow>();
  expectTypeOf<Omit<CommandRow, "bodies">>().not.toExtend<CommandRow>();
});
