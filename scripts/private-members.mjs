/**
 * A bundler plugin that turns the private members of the server's classes into ordinary properties.
 *
 * V8 accesses `this.#name` like `this[key]`: it loads the key from a scope, and checks the class before each call of a
 * private method. Its middle compiler tier, in which a lightly loaded node runs much of its code, calls a generic
 * routine for each store. A field that is declared before the constructor assigns it also starts as `undefined`, after
 * which V8 treats it as mutable and of unknown type, so such declarations are removed.
 *
 * The compiler has already checked that no code outside a class uses its private members. They do become enumerable, so
 * the client library and the command line, whose objects reach users' code, are left as they are.
 */

const LOWERED =
  /packages[\\/]((base|raft|queue|storage|replica|server)[\\/]dist|contract[\\/]dist[\\/]wire)[\\/]/;

/** Returns the Rolldown plugin. */
export function privateMembers() {
  return {
    name: "private-members",
    transform: {
      filter: { id: LOWERED, code: "this.#" },
      handler(code) {
        return lowerPrivateMembers(code, this.parse(code));
      },
    },
  };
}

/** Rewrites a module, given its ESTree. `#name` becomes `$name`, or `$Class$name` in a class that extends another. */
export function lowerPrivateMembers(code, program) {
  const edits = [];
  visit(program, new Map(), edits);
  edits.sort((one, other) => one.start - other.start);
  const parts = edits.map(
    ({ start, text }, at) => code.slice(edits[at - 1]?.end ?? 0, start) + text,
  );
  return parts.join("") + code.slice(edits.at(-1)?.end ?? 0);
}

/** `names` has the new name of each private member that is in scope. */
function visit(node, names, edits) {
  if (node.type === "PrivateIdentifier") {
    edits.push({ start: node.start, end: node.end, text: names.get(node.name) });
  } else if (node.type === "BinaryExpression" && node.left.type === "PrivateIdentifier") {
    throw new Error(`cannot lower "#${node.left.name} in": use instanceof`);
  } else if (node.type === "ClassDeclaration" || node.type === "ClassExpression") {
    visitClass(node, names, edits);
  } else {
    for (const child of Object.values(node).flat())
      if (typeof child?.type === "string") visit(child, names, edits);
  }
}

function visitClass({ id, superClass, body: { body: members } }, outerNames, edits) {
  const names = new Map(outerNames);
  for (const { key } of members.filter(isPrivate)) {
    if (superClass !== null && id === null)
      throw new Error("a subclass with private members needs a name");
    names.set(key.name, superClass === null ? `$${key.name}` : `$${id.name}$${key.name}`);
  }
  if (superClass !== null) visit(superClass, outerNames, edits);
  const assigned = fieldsAssignedBy(members.find(({ kind }) => kind === "constructor"));
  for (const member of members) {
    const isRedundant = isPrivate(member) && member.value === null && assigned.has(member.key.name);
    if (isRedundant) edits.push({ start: member.start, end: member.end, text: "" });
    else visit(member, names, edits);
  }
}

/** Returns the names of the private fields that a constructor assigns unconditionally. */
function fieldsAssignedBy(method) {
  const names = new Set();
  for (const { expression } of method?.value.body.body ?? []) {
    const target = expression?.operator === "=" ? expression.left : undefined;
    if (target?.object?.type === "ThisExpression" && target.property.type === "PrivateIdentifier")
      names.add(target.property.name);
  }
  return names;
}

function isPrivate(member) {
  return member.key?.type === "PrivateIdentifier";
}
