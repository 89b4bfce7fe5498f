/** Tests the audit records of membership requests. */
import { expect, test, vi } from "vitest";
import { CallAborter } from "../../broker/call-signal.ts";
import type { PlainRequest } from "../../http/exchange.ts";
import { json } from "../../http/json.ts";
import { createLogger } from "../../observe/log.ts";
import { AuditLog } from "./audit-log.ts";
import { auditJoins, auditMembership } from "./membership-audit.ts";

test("an invitation and its use are audited with the node id and without the token", async () => {
  const logger = createLogger({ level: "silent", format: "json", fields: {} });
  const audit = new AuditLog({ node: 1, logger, wallMs: () => 0 });
  const recordAction = vi.spyOn(audit, "recordAction");
  const auditor = { audit, identify: () => "ops" };
  const handle = vi.fn(async (_request: PlainRequest) => json(200, { nodeId: 4, token: "kqj_x" }));
  const request = {
    method: "POST",
    path: "/members",
    query: "caller=other",
    header: () => undefined,
    from: "10.0.0.9",
    origin: "",
    signal: new CallAborter(),
    body: Buffer.from(JSON.stringify({ action: "invite", replaces: 3 })),
  };
  await auditMembership({ handle }, auditor).handle(request);
  await auditJoins({ handle }, auditor).handle({ ...request, path: "/join" });
  expect(handle.mock.calls[0]?.[0].query).toBe("caller=ops");
  const common = { from: "10.0.0.9", answer: "done" };
  expect(recordAction.mock.calls.flat()).toEqual([
    { who: "ops", what: "POST /members", on: "invite node 4 to replace node 3", ...common },
    { who: "anonymous", what: "POST /join", on: "node 4", ...common },
  ]);
});
