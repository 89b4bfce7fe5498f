/**
 * Evaluates a queue's IAM policy for an access key, by the AWS rules: a matching Deny overrides the key's rights, and
 * an Allow adds to them. Evaluation fails closed: if a statement has an element that this code does not understand, an
 * Allow grants nothing and a Deny still applies.
 */
import { BlockList, isIP, isIPv6 } from "node:net";
import { parseRanges } from "../../config/parse.ts";
import { isJsonRecord, type JsonRecord } from "../../http/json.ts";
import { parsePolicy, resourceOfSqsArn } from "./policy-document.ts";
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
  const { Condition: condition } = statement;
  return {
    isAllow,
    tests: [
      readPrincipals(statement, { isAllow, account: resource.account }),
      readActions(statement),
      readResources(statement, resource),
      ...(condition === undefined ? [] : readConditions(condition)),
    ],
  };
}

function stringsOf(value: unknown): readonly string[] {
  return (Array.isArray(value) ? value : [value]).filter((text) => typeof text === "string");
}

function readActions(statement: JsonRecord): Matcher {
  const isNegated = "NotAction" in statement;
  const patterns = stringsOf(statement[isNegated ? "NotAction" : "Action"]).map((text) =>
    // A batch action is equivalent to its single-message action.
    globOf(text.replace(/^sqs:/i, "").replace(/Batch$/i, "")),
  );
  return (_caller, action) => patterns.some((isLike) => isLike(action)) !== isNegated;
}

function readResources(statement: JsonRecord, { account, region, queue }: PolicyResource): Matcher {
  const isNegated = "NotResource" in statement;
  const resources = stringsOf(statement[isNegated ? "NotResource" : "Resource"] ?? "*");
  const arn = `arn:aws:sqs:${region}:${account}:${queue}`;
  // As elsewhere, an ARN with another region or account still refers to the queue of that name.
  const isThisQueue = resources.some(
    (text) => globOf(text)(arn) || resourceOfSqsArn(text) === queue,
  );
  return () => isThisQueue !== isNegated;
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
  const [, account = text, root, user] = IDENTITY.exec(text) ?? [];
  if (!/^\d{12}$/.test(account)) return undefined;
  const isAccount = root !== undefined || account === text;
  // A foreign account matches the access key whose id is that account number.
  if (account !== scope.account) return isAccount && id === account;
  return isAccount ? scope.matchesAccount : user === id;
}

function readConditions(condition: unknown): readonly Matcher[] {
  if (!isJsonRecord(condition)) return [UNKNOWN];
  return Object.entries(condition).flatMap(([operator, keys]): readonly Matcher[] =>
    isJsonRecord(keys)
      ? Object.entries(keys).map(([key, value]) => readCondition(operator, key, valuesOf(value)))
      : [UNKNOWN],
  );
}

/** Converts condition values to strings, because numbers and booleans may be unquoted. */
function valuesOf(value: unknown): readonly string[] {
  return (Array.isArray(value) ? value : [value]).map(String);
}

function readCondition(operator: string, key: string, values: readonly string[]): Matcher {
  switch (`${operator} ${key.toLowerCase()}`) {
    case "Bool aws:securetransport":
      return ({ isEncrypted }) =>
        isEncrypted === undefined ? undefined : values.includes(String(isEncrypted));
    case "IpAddress aws:sourceip":
      return readRanges(values);
    case "NotIpAddress aws:sourceip": {
      const isWithin = readRanges(values);
      return (caller, action) => not(isWithin(caller, action));
    }
    default:
      return UNKNOWN;
  }
}

function readRanges(values: readonly string[]): Matcher {
  const ranges = parseRanges(values.join(","));
  if (!ranges.ok || ranges.value.length === 0) return UNKNOWN;
  const list = new BlockList();
  const familyOf = (address: string): "ipv4" | "ipv6" => (isIPv6(address) ? "ipv6" : "ipv4");
  for (const { address, prefix } of ranges.value) {
    list.addSubnet(address, prefix, familyOf(address));
  }
  return ({ from }) =>
    from === undefined || isIP(from) === 0 ? undefined : list.check(from, familyOf(from));
}
