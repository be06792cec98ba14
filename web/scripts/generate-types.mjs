// Read the OpenAPI schema from standard input and write TypeScript types to the given file.
import { writeFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import openapiTS, { astToString } from "openapi-typescript";

const PREFIX = "#/components/schemas/";
const HEADER = "// Generated from the OpenAPI schema by `make web-types`. Do not edit.\n\n";

// openapi-fetch turns the tuples of a response into arrays, which would then not be assignable to their own model.
// Discriminators are dropped, because their mappings lack the `Input` types below. The constant fields remain.
const schema = JSON.parse(await text(process.stdin), (key, node) => {
  if (key === "discriminator") return undefined;
  return node?.prefixItems ? { type: "array", items: { anyOf: node.prefixItems } } : node;
});
const models = schema.components.schemas;
const operations = Object.values(schema.paths).flatMap(Object.values);

// All shared responses are errors of the same type, so an operation needs one instead of one per status.
const problem = { content: { "application/problem+json": { schema: { $ref: `${PREFIX}ProblemDetails` } } } };
schema.components.responses = { Problem: problem };
for (const operation of operations) {
  const responses = Object.entries(operation.responses);
  operation.responses = Object.fromEntries(
    responses.map((entry) => (entry[1].$ref ? ["default", { $ref: "#/components/responses/Problem" }] : entry)),
  );
}

const bodies = operations.map((operation) => operation.requestBody);
const inRequests = findModels(bodies);
const inResponses = findModels([problem, operations.map((operation) => operation.responses)]);

// A field with a default is optional in a request but present in a response, so a model that occurs in both gets a
// second type, `NameInput`. Workflow requests are the exception: the API omits their defaults.
const shared = [...inRequests].filter((name) => inResponses.has(name));
for (const name of shared) models[`${name}Input`] = structuredClone(models[name]);
const inputs = [...inRequests].map((name) => models[shared.includes(name) ? `${name}Input` : name]);
for (const reference of findReferences([bodies, inputs])) {
  if (shared.includes(reference.$ref.slice(PREFIX.length))) reference.$ref += "Input";
}
for (const name of inResponses) {
  if (models[name].properties && !name.endsWith("Request"))
    models[name].required = Object.keys(models[name].properties);
}

const types = astToString(await openapiTS(schema, { defaultNonNullable: false }));
writeFileSync(process.argv[2] ?? "src/api/schema.d.ts", HEADER + types);

function findModels(node, found = new Set()) {
  for (const reference of findReferences(node)) {
    const name = reference.$ref.slice(PREFIX.length);
    if (!found.has(name)) findModels(models[name], found.add(name));
  }
  return found;
}

function findReferences(node) {
  if (node === null || typeof node !== "object") return [];
  return typeof node.$ref === "string" && node.$ref.startsWith(PREFIX)
    ? [node]
    : Object.values(node).flatMap(findReferences);
}
