// Names that capitalizing the analyzer's identifier would misspell.
const SPELLINGS = new Map([
  ["dotnet", ".NET"],
  ["fastapi", "FastAPI"],
  ["html", "HTML"],
  ["javascript", "JavaScript"],
  ["nest", "NestJS"],
  ["next", "Next.js"],
  ["node", "Node.js"],
  ["php", "PHP"],
  ["spring-boot", "Spring Boot"],
  ["sveltekit", "SvelteKit"],
  ["typescript", "TypeScript"],
]);

/** Return the usual spelling of a detected language or framework: `fastapi` becomes `FastAPI`. */
export function formatStackName(name: string | null | undefined): string | undefined {
  return name ? (SPELLINGS.get(name) ?? name.charAt(0).toUpperCase() + name.slice(1)) : undefined;
}
