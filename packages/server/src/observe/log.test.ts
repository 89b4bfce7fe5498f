/** Tests the logger's formats, escaping and level filter. */
import { describe, expect, it } from "vitest";
import { createLogger } from "./log.ts";

function capture(format: "text" | "json", level: "info" | "debug" = "info") {
  const lines: string[] = [];
  const log = createLogger({ level, format, fields: { node: 2 }, write: (l) => lines.push(l) });
  return { log, lines };
}

describe("the logger", () => {
  it("the JSON format writes one object per event", () => {
    const { log, lines } = capture("json");
    log.child({ group: 0 }).info("leader-elected", { term: 3 });
    expect(lines).toHaveLength(1);
    expect(JSON.parse(lines.join(""))).toMatchObject({
      level: "info",
      event: "leader-elected",
      node: 2,
      group: 0,
      term: 3,
    });
  });

  it("the text format writes one line per event, with an error's stack trace below it", () => {
    const { log, lines } = capture("text");
    log.warn("peer-lost", { peer: "a:1", why: "reset by peer", error: new Error("boom") });
    expect(lines.join("")).toMatch(
      /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z WARN {2}peer-lost node=2 peer=a:1 why="reset by peer"\n {4}Error: boom\n {4} {4}at /,
    );
  });

  it("the text format escapes terminal control characters", () => {
    const { log, lines } = capture("text");
    const clear = "\u001b[2J";
    log.warn("audit.refused", { who: clear, what: "a\u009b2J", error: new Error(`no ${clear}`) });
    expect(lines.join("")).toContain(
      'who="\\u001b[2J" what="a\\u009b2J"\n    Error: no \\u001b[2J\n',
    );
    expect(lines.join("")).not.toMatch(/[^\P{Cc}\n]/u);
  });

  it("events below the log level are omitted", () => {
    const { log, lines } = capture("text");
    log.debug("detail");
    log.error("fault");
    expect(lines).toHaveLength(1);
  });
});
