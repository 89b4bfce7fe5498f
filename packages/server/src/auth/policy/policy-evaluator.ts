/**
 * Evaluates a queue's IAM policy for an access key, by the AWS rules: a matching Deny overrides the key's rights, and
 * an Allow adds to them. Evaluation fails closed: if a statement has an element that this code does not understand, an
 * Allow grants nothing and a Deny still applies.
 */
import { BlockList, isIP, isIPv6 } from "node:net";
import type { AddressRange } from "../../config/parse.ts";
import { isJsonRecord, type JsonRecord } from "../../http/json.ts";
import { type PolicyCondition, parseConditions } from "./policy-conditions.ts";
import { parsePolicy } from "./policy-document.ts";
import { isStatement } from "./policy-validation.ts";

/** The caller that a policy is evaluated for. */
export interface PolicyCaller {
  /** The access key id. */
  readonly principal: string;
  readonly from?: string | undefined;
  readonly isEncrypted?: boolean | undefined;
}

/** A three-valued result. Undefined means that the match cannot be determined. */
type Match = boolean | undefined;
type Matcher = (caller: PolicyCaller, action: string) => Match;

interface Statement {
  readonly isAllow: boolean;
  readonly tests: readonly Matcher[];
}

/** The queue that a policy belongs to, as the parts of its ARN. */
export interface PolicyResource {
  readonly account: string;
  readonly region: string;
  readonly queue: string;
}

/** A compiled queue policy. */
export class PolicyEvaluator {
  readonly #statements: readonly Statement[];

  constructor(text: string, resource: PolicyResource) {
    const statements = parsePolicy(text)?.statements ?? [undefined];
    this.#statements = statements.map((statement) => readStatement(statement, resource));
  }

  /** Whether the policy denies any of `actions`, which are names such as `SendMessage`. */
  denies(caller: PolicyCaller, actions: readonly string[]): boolean {
    return this.#statements.some(
      (statement) =>
        !statement.isAllow &&
        actions.some((action) => evaluate(statement, caller, action) !== false),
    );
  }

  /** Whether the policy allows any of `actions`. */
  allows(caller: PolicyCaller, actions: readonly string[]): boolean {
    return this.#statements.some(
      (statement) =>
        statement.isAllow && actions.some((action) => evaluate(statement, caller, action) === true),
    );
  }
}

const UNKNOWN: Matcher = () => undefined;

function evaluate({ tests }: Statement, caller: PolicyCaller, action: string): Match {
  return all(tests.map((test) => test(caller, action)));
}

function all(matches: readonly Match[]): Match {
  if (matches.includes(false)) return false;
  return matches.includes(undefined) ? undefined : true;
}

function any(matches: readonly Match[]): Match {
  if (matches.includes(true)) return true;
  return matches.includes(undefined) ? undefined : false;
}

function not(match: Match): Match {
  return match === undefined ? undefined : !match;
}

function readStatement(statement: unknown, resource: PolicyResource): Statement {
  const isAllow = isJsonRecord(statement) && statement["Effect"] === "Allow";
  if (!isJsonRecord(statement) || !isStatement(statement)) return { isAllow, tests: [UNKNOWN] };
  return {
    isAllow,
    tests: [
      readPrincipals(statement, { isAllow, account: resource.account }),
      readActions(statement),
      readResources(statement, resource),
      ...parseConditions(statement).map(readCondition),
    ],
  };
}

function stringsOf(value: unknown): readonly string[] {
  return (Array.isArray(value) ? value : [value]).filter((text) => typeof text === "string");
}

/** The actions that have a batch form. A batch action is equivalent to its single-message action. */
const BATCHED_ACTIONS: readonly string[] = [
  "SendMessage",
  "DeleteMessage",
  "ChangeMessageVisibility",
];

function readActions(statement: JsonRecord): Matcher {
  const isNegated = "NotAction" in statement;
  const patterns = stringsOf(statement[isNegated ? "NotAction" : "Action"]).map((text) =>
    globOf(text.replace(/^sqs:/i, "")),
  );
  // The results are kept because list calls evaluate other tenants' policies, whose patterns may be slow to match.
  const known = new Map<string, boolean>();
  return (_caller, action) => {
    let isMatch = known.get(action);
    if (isMatch === undefined) {
      const names = BATCHED_ACTIONS.includes(action) ? [action, `${action}Batch`] : [action];
      isMatch = patterns.some((isLike) => names.some(isLike)) !== isNegated;
      known.set(action, isMatch);
    }
    return isMatch;
  };
}

function readResources(statement: JsonRecord, resource: PolicyResource): Matcher {
  const isNegated = "NotResource" in statement;
  const texts = stringsOf(statement[isNegated ? "NotResource" : "Resource"] ?? "*");
  const isThisQueue = any(texts.map((text) => matchesResource(text, resource)));
  return () => (isNegated ? not(isThisQueue) : isThisQueue);
}

/** Whether the pattern `text` covers the queue. As elsewhere, an ARN's partition, region and account are ignored. */
function matchesResource(text: string, { account, region, queue }: PolicyResource): Match {
  if (globOf(text)(`arn:aws:sqs:${region}:${account}:${queue}`)) return true;
  // Policy variables are not supported.
  if (/\$\{/.test(text)) return undefined;
  const [scheme = "", , service = "", ...rest] = text.split(":");
  const last = rest.at(-1);
  // A plain queue name or a queue URL is not a resource, but its author evidently meant some queue.
  if (last === undefined || !globOf(scheme)("arn")) return text.includes("*") ? false : undefined;
  if (!globOf(service)("sqs")) return false;
  if (rest.length === 3) return globOf(last)(queue);
  // In a shorter ARN, an asterisk has to stand for the missing parts.
  const asterisk = last.indexOf("*");
  return rest.length < 3 && asterisk >= 0 ? globOf(last.slice(asterisk))(queue) : undefined;
}

/**
 * Compiles a case-insensitive IAM pattern with `*` and `?`. It avoids regular expressions, because any queue manager
 * can write a policy, and a pattern with many asterisks would backtrack for hours.
 */
function globOf(pattern: string): (text: string) => boolean {
  const wanted = pattern.toLowerCase();
  return (text) => isLike(text.toLowerCase(), wanted);
}

function isLike(text: string, pattern: string): boolean {
  let at = 0;
  let next = 0;
  // The last asterisk, and the position where the rest of the pattern was last tried. Earlier asterisks never need
  // backtracking.
  let asterisk = -1;
  let tried = 0;
  while (at < text.length) {
    const wanted = pattern[next];
    if (wanted === "*") {
      asterisk = next;
      tried = at;
      next += 1;
    } else if (wanted === "?" || wanted === text[at]) {
      at += 1;
      next += 1;
    } else if (asterisk >= 0) {
      tried += 1;
      at = tried;
      next = asterisk + 1;
    } else {
      return false;
    }
  }
  return /^\**$/.test(pattern.slice(next));
}

interface PrincipalScope {
  readonly isAllow: boolean;
  readonly account: string;
}

function readPrincipals(statement: JsonRecord, scope: PrincipalScope): Matcher {
  const isNegated = "NotPrincipal" in statement;
  // An Allow with NotPrincipal does not say which principals it is meant for, so it allows nothing.
  if (isNegated && scope.isAllow) return UNKNOWN;
  const principal = statement[isNegated ? "NotPrincipal" : "Principal"];
  const texts = isJsonRecord(principal) ? stringsOf(principal["AWS"] ?? []) : stringsOf(principal);
  // As in AWS, a Deny for the whole account applies to all its access keys. An Allow, or a NotPrincipal exemption, must
  // name the individual key.
  const matchesAccount = !scope.isAllow && !isNegated;
  return ({ principal: id }) => {
    const isMatch = any(
      texts.map((text) => matchesPrincipal(text, id, { ...scope, matchesAccount })),
    );
    return isNegated ? not(isMatch) : isMatch;
  };
}

const IDENTITY = /^arn:[\w-]+:(?:iam|sts)::(\d{12}):(?:(root)$|user\/(?:.*\/)?([^/]+)$|.)/;

/** Whether the principal `text` refers to the access key `id`. Undefined for a form that is not supported. */
function matchesPrincipal(
  text: string,
  id: string,
  scope: PrincipalScope & { readonly matchesAccount: boolean },
): Match {
  if (text === "*") return true;
  // AWS has no wildcards or variables within a principal.
  if (/[*?$]/.test(text)) return undefined;
  const [, account = text, root, user] = IDENTITY.exec(text) ?? [];
  if (!/^\d{12}$/.test(account)) return undefined;
  const isAccount = root !== undefined || account === text;
  // A foreign account matches the access key whose id is that account number.
  if (account !== scope.account) return isAccount && id === account;
  return isAccount ? scope.matchesAccount : user === id;
}

function readCondition(condition: PolicyCondition): Matcher {
  switch (condition.kind) {
    case "transport":
      return ({ isEncrypted }) =>
        isEncrypted === undefined ? undefined : condition.values.includes(isEncrypted);
    case "address": {
      const isWithin = readRanges(condition.ranges);
      return condition.isNegated ? (caller, action) => not(isWithin(caller, action)) : isWithin;
    }
    case "unsupported":
    case "malformed":
      return UNKNOWN;
  }
}

function readRanges(ranges: readonly AddressRange[]): Matcher {
  const list = new BlockList();
  const familyOf = (address: string): "ipv4" | "ipv6" => (isIPv6(address) ? "ipv6" : "ipv4");
  for (const { address, prefix } of ranges) {
    list.addSubnet(address, prefix, familyOf(address));
  }
  return ({ from }) =>
    from === undefined || isIP(from) === 0 ? undefined : list.check(from, familyOf(from));
}
