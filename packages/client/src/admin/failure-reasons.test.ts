/** Tests the grouping of dead letters by their failure. */
import { expect, test } from "vitest";
import { groupByReason } from "./failure-reasons.ts";

const group = (...failures: string[]) => groupByReason(failures, (failure) => failure);

test("reasons that differ only in an id or after their first line form one group, largest first", () => {
  const groups = group(
    "HTTP 500",
    "order 10001 is unknown\n  at a",
    "order 10002 is unknown\n  at b",
    "order 3f2a8c1e-0000-4000-8000-0123456789ab is unknown",
    " ",
  );
  expect(groups.map(({ reason, letters }) => [reason, letters.length])).toEqual([
    ["order … is unknown", 3],
    ["HTTP 500", 1],
    ["No reason was reported", 1],
  ]);
});

test.each([
  ["HTTP 500", "HTTP 429"],
  ["MySQL error 1062", "MySQL error 1213"],
  ["Error 1062 (23000): failed", "Error 1213 (40001): failed"],
  ["OperationalError: (1205, 'failed')", "OperationalError: (1213, 'failed')"],
  ["SQLSTATE[23505]", "SQLSTATE[40001]"],
  ['{"errorCode": 30003}', '{"errorCode": 30007}'],
  ["HRESULT: 0x80070005", "HRESULT: 0x80070057"],
  ["ORA-00942", "ORA-01017"],
  ["Prisma P2002", "Prisma P2025"],
  ["connect ECONNREFUSED 127.0.0.1:5432", "connect ECONNREFUSED 127.0.0.1:6379"],
  ["connect ECONNREFUSED ::1:5432", "connect ECONNREFUSED ::1:6379"],
  ["cannot reach localhost:5432", "cannot reach localhost:6379"],
  ["GET http://db:8080/a failed", "GET http://db:9090/a failed"],
  ["no column user_firstname", "no column user_lastname"],
  ["violates idx_address1", "violates idx_address2"],
])("%s and %s have different causes", (one, other) => {
  expect(group(one, other)).toHaveLength(2);
});

test.each([
  ["No such customer: cus_1o28h21rhk", "No such customer: cus_…"],
  ["No such customer: cus_NffrFeUfNV2Hib", "No such customer: cus_…"],
  ["job 01ARZ3NDEKTSV4RRFFQ69G5FAV failed", "job … failed"],
  ["MySQL error 1062: Duplicate entry 48211", "MySQL error 1062: Duplicate entry …"],
  ["error 2027-01-05T10:00:00Z", "error …"],
  ["550 no mailbox jörg+1@mail.example.com", "550 no mailbox …"],
  ["connect ECONNREFUSED 10.0.3.17:443", "connect ECONNREFUSED …:443"],
  ["dial tcp [2001:db8::7]:443: timeout", "dial tcp …:443: timeout"],
  ["no route to 2001:db8::7", "no route to …"],
  ["read tcp 10.0.0.1:51234->10.0.0.2:443: reset", "read tcp …->…:443: reset"],
  ["POST https://acme.example/hooks?id=7: HTTP 502", "POST …: HTTP 502"],
  ["getaddrinfo ENOTFOUND acme.example", "getaddrinfo ENOTFOUND …"],
  ["Net::ReadTimeout in user.save", "Net::ReadTimeout in user.save"],
  ["Base64DecodeError in S3Http2Client", "Base64DecodeError in S3Http2Client"],
])("the error %s has the reason %s", (failure, reason) => {
  expect(group(failure)).toMatchObject([{ reason }]);
});
