/**
 * Evaluates the IAM policy of a queue or topic, by the AWS rules: a matching Deny overrides the caller's rights, and
 * an Allow adds to them. Evaluation fails closed: if a statement has an element that this code does not understand, an
 * Allow grants nothing and a Deny still applies.
 *
 * The caller is an access key, or a topic that sends a copy. Source conditions are evaluated only for a topic.
 * Frameworks combine them with the principal `*`, and such a statement must not open the queue to any access key.
 */
import { BlockList, isIP, isIPv6 } from "node:net";
import type { AddressRange } from "../../config/parse.ts";
import { isJsonRecord, type JsonRecord } from "../../http/json.ts";
import {
  type PolicyCondition,
  parseConditions,
  type SourceCondition,
} from "./policy-conditions.ts";
import { type PolicyServiceName, parsePolicy } from "./policy-document.ts";
import { isStatement } from "./policy-validation.ts";

/** The caller that a policy is evaluated for. */
export interface PolicyCaller {
  /** The access key id. */
  readonly principal: string;
  readonly from?: string | undefined;
  readonly isEncrypted?: boolean | undefined;
}

/** An access key, or a topic if `sourceTopic` is set. */
interface Caller extends PolicyCaller {
  readonly sourceTopic?: string;
}

/** The service principal under which topics send their copies. */
const SNS_PRINCIPAL = "sns.amazonaws.com";
const COPY_ACTIONS: readonly string[] = ["SendMessage"];

/** A three-valued result. Undefined means that the match cannot be determined. */
type Match = boolean | undefined;
type Matcher = (caller: Caller, action: string) => Match;

interface Statement {
  readonly isAllow: boolean;
  readonly tests: readonly Matcher[];
}

/** The queue or topic that a policy belongs to, as the parts of its ARN. */
export interface PolicyResource {
  readonly account: string;
  readonly region: string;
  readonly service: PolicyServiceName;
  readonly name: string;
}

/** A compiled policy. */
export class PolicyEvaluator {
  readonly #statements: readonly Statement[];

  constructor(text: string, resource: PolicyResource) {
    const statements = parsePolicy(text)?.statements ?? [undefined];
    this.#statements = statements.map((statement) => readStatement(statement, resource));
  }

  /** Whether the queue accepts copies from `topic`. A trusted subscription needs no Allow, but a Deny still applies. */
  acceptsCopies(topic: string, isTrusted: boolean): boolean {
    const caller: Caller = { principal: "", isEncrypted: true, sourceTopic: topic };
    return !this.denies(caller, COPY_ACTIONS) && (isTrusted || this.allows(caller, COPY_ACTIONS));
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
  if (!isJsonRecord(statement) || !isStatement(statement, resource.service))
    return { isAllow, tests: [UNKNOWN] };
  return {
    isAllow,
    tests: [
      readPrincipals(statement, { isAllow, account: resource.account }),
      readActions(statement),
      readResources(statement, resource),
      ...parseConditions(statement).map((condition) => readCondition(condition, resource)),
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
  "Publish",
];

function readActions(statement: JsonRecord): Matcher {
  const isNegated = "NotAction" in statement;
  const patterns = stringsOf(statement[isNegated ? "NotAction" : "Action"]).map((text) =>
    globOf(text.replace(/^\w+:/, "")),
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
  const isCovered = any(texts.map((text) => matchesResource(text, resource)));
  return () => (isNegated ? not(isCovered) : isCovered);
}

/** Whether the pattern `text` covers the resource. As elsewhere, an ARN's partition, region and account are ignored. */
function matchesResource(text: string, resource: PolicyResource): Match {
  const { account, region, name } = resource;
  if (globOf(text)(`arn:aws:${resource.service}:${region}:${account}:${name}`)) return true;
  // Policy variables are not supported.
  if (/\$\{/.test(text)) return undefined;
  const [scheme = "", , service = "", ...rest] = text.split(":");
  const last = rest.at(-1);
  // A plain queue name or a queue URL is not a resource, but its author evidently meant some queue.
  if (last === undefined || !globOf(scheme)("arn")) return text.includes("*") ? false : undefined;
  if (!globOf(service)(resource.service)) return false;
  if (rest.length === 3) return globOf(last)(name);
  // In a shorter ARN, an asterisk has to stand for the missing parts.
  const asterisk = last.indexOf("*");
  return rest.length < 3 && asterisk >= 0 ? globOf(last.slice(asterisk))(name) : undefined;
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
  const services = isJsonRecord(principal) ? stringsOf(principal["Service"] ?? []) : [];
  const isTopicMatch = any([
    ...services.map((text) => (/[*?$]/.test(text) ? undefined : text === SNS_PRINCIPAL)),
    ...texts.map((text) => matchesPrincipal(text, "", { ...scope, matchesAccount: false })),
  ]);
  return ({ principal: id, sourceTopic }) => {
    const isMatch =
      sourceTopic === undefined
        ? any(texts.map((text) => matchesPrincipal(text, id, { ...scope, matchesAccount })))
        : isTopicMatch;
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

function readCondition(condition: PolicyCondition, resource: PolicyResource): Matcher {
  switch (condition.kind) {
    case "transport":
      return ({ isEncrypted }) =>
        isEncrypted === undefined ? undefined : condition.values.includes(isEncrypted);
    case "address": {
      const isWithin = readRanges(condition.ranges);
      return condition.isNegated ? (caller, action) => not(isWithin(caller, action)) : isWithin;
    }
    case "source":
      return readSource(condition, resource);
    case "unsupported":
    case "malformed":
      return UNKNOWN;
  }
}

function readSource(condition: SourceCondition, { account, region }: PolicyResource): Matcher {
  const arnPrefix = `arn:aws:sns:${region}:${account}:`;
  // As elsewhere, an ARN's partition, region and account are ignored.
  const values = condition.values.map((text) =>
    text.replace(/^arn:[^:$]*:sns:[^:$]*:[^:$]*:/, () => arnPrefix),
  );
  return ({ sourceTopic }) => {
    if (sourceTopic === undefined) return undefined;
    const actual = condition.of === "arn" ? arnPrefix + sourceTopic : account;
    const isMatch = any(values.map((value) => compare(actual, condition.comparison, value)));
    return condition.isNegated ? not(isMatch) : isMatch;
  };
}

function compare(actual: string, comparison: SourceCondition["comparison"], value: string): Match {
  // Policy variables are not supported.
  if (/\$\{/.test(value)) return undefined;
  switch (comparison) {
    case "equals":
      return actual === value;
    case "equalsIgnoreCase":
      return actual.toLowerCase() === value.toLowerCase();
    case "like":
      return isLike(actual, value);
  }
}

function readRanges(ranges: readonly AddressRange[]): Matcher {
  const list = new BlockList();
  const familyOf = (address: string): "ipv4" | "ipv6" => (isIPv6(address) ? "ipv6" : "ipv4");
  for (const { address, prefix } of ranges) {
    list.addSubnet(address, prefix, familyOf(address));
  }
  return ({ from, sourceTopic }) => {
    // As in AWS, a service has no address, so it is in no range.
    if (sourceTopic !== undefined) return false;
    return from === undefined || isIP(from) === 0 ? undefined : list.check(from, familyOf(from));
  };
}
