/**
 * Generates the mutants of a source file from its syntax tree. Logging, error text and assertions are not mutated:
 * removing an assertion from correct code has no effect that a test could detect.
 */
import ts from "typescript";

/** One replacement of a range of source text. */
export interface Mutant {
  /** The path from the repository root. */
  readonly file: string;
  /** The line number, starting at 1. */
  readonly line: number;
  /** The character offsets of the text to replace. */
  readonly start: number;
  readonly end: number;
  readonly found: string;
  readonly replacement: string;
}

type Change = readonly [node: ts.Node, replacement: string];

const OPERATOR_MUTATIONS: Readonly<Record<string, string>> = {
  "<": "<=",
  "<=": "<",
  ">": ">=",
  ">=": ">",
  "===": "!==",
  "!==": "===",
  "+": "-",
  "-": "+",
  "*": "/",
  "/": "*",
  "%": "*",
  "&&": "||",
  "||": "&&",
  "+=": "-=",
  "-=": "+=",
};

/** Matches assertion and logging calls, which are not mutated. */
const EXCLUDED_CALL = /^(assert|must|unreachable)$|\b(log|warn)$/;

/** Returns every mutant of `source`. */
export function mutantsOf(file: string, source: string): Mutant[] {
  const tree = ts.createSourceFile(file, source, ts.ScriptTarget.ES2023, true);
  const mutants: Mutant[] = [];
  const visit = (node: ts.Node): void => {
    if (isExcluded(node)) return;
    for (const [changed, replacement] of changesAt(node)) {
      const start = changed.getStart(tree);
      const line = tree.getLineAndCharacterOfPosition(start).line + 1;
      const found = source.slice(start, changed.end);
      mutants.push({ file, line, start, end: changed.end, found, replacement });
    }
    ts.forEachChild(node, visit);
  };
  visit(tree);
  return mutants;
}

/** Returns `source` with the mutant applied. */
export function applyMutant(source: string, { start, end, replacement }: Mutant): string {
  return source.slice(0, start) + replacement + source.slice(end);
}

function isExcluded(node: ts.Node): boolean {
  if (ts.isImportDeclaration(node) || ts.isExportDeclaration(node)) return true;
  if (ts.isTypeNode(node) || ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node))
    return true;
  if (ts.isThrowStatement(node) || ts.isTemplateExpression(node)) return true;
  const call = ts.isExpressionStatement(node) ? node.expression : node;
  return ts.isCallExpression(call) && EXCLUDED_CALL.test(call.expression.getText());
}

function changesAt(node: ts.Node): Change[] {
  if (ts.isBinaryExpression(node)) return operatorChanges(node);
  if (ts.isPrefixUnaryExpression(node) && node.operator === ts.SyntaxKind.ExclamationToken)
    return [[node, `(${node.operand.getText()})`]];
  if (ts.isNumericLiteral(node))
    return isIndexFallback(node) ? [] : [[node, `(${node.getText()} + 1)`]];
  if (node.kind === ts.SyntaxKind.TrueKeyword) return [[node, "false"]];
  if (node.kind === ts.SyntaxKind.FalseKeyword) return [[node, "true"]];
  if (ts.isIfStatement(node))
    return [
      [node.expression, "true"],
      [node.expression, "false"],
    ];
  if (ts.isExpressionStatement(node)) return isSuper(node) ? [] : [[node, ";"]];
  if (ts.isReturnStatement(node)) return returnChanges(node);
  return [];
}

/** Recognises the 0 in `words[at] ?? 0`, which only satisfies the type checker and is never used at run time. */
function isIndexFallback({ parent }: ts.NumericLiteral): boolean {
  if (!ts.isBinaryExpression(parent) || !ts.isElementAccessExpression(parent.left)) return false;
  return parent.operatorToken.kind === ts.SyntaxKind.QuestionQuestionToken;
}

function operatorChanges({ operatorToken, left, right }: ts.BinaryExpression): Change[] {
  const other = OPERATOR_MUTATIONS[operatorToken.getText()];
  if (other === undefined || isText(left) || isText(right)) return [];
  return [[operatorToken, other]];
}

function isText(node: ts.Node): boolean {
  return ts.isStringLiteral(node) || ts.isTemplateExpression(node)
    ? !isCompared(node.parent)
    : ts.isBinaryExpression(node) && !isCompared(node) && (isText(node.left) || isText(node.right));
}

function isCompared(node: ts.Node): boolean {
  return ts.isBinaryExpression(node) && /^[!=]==$/.test(node.operatorToken.getText());
}

function isSuper({ expression }: ts.ExpressionStatement): boolean {
  return (
    ts.isCallExpression(expression) && expression.expression.kind === ts.SyntaxKind.SuperKeyword
  );
}

/** Replaces a returned value with the emptiest value that the function's return type allows. */
function returnChanges({ expression, parent }: ts.ReturnStatement): Change[] {
  if (expression === undefined) return [];
  const value = emptiest(enclosingReturnType(parent));
  return value === undefined || value === expression.getText() ? [] : [[expression, value]];
}

function enclosingReturnType(node: ts.Node): string {
  let at: ts.Node | undefined = node;
  while (at !== undefined && !ts.isFunctionLike(at)) at = at.parent;
  return at?.type?.getText() ?? "";
}

function emptiest(type: string): string | undefined {
  if (/\| undefined$/.test(type)) return "undefined";
  if (type === "boolean") return "false";
  if (type === "number") return "0";
  if (type === "string") return '""';
  return /\[\]$/.test(type) ? "[]" : undefined;
}
