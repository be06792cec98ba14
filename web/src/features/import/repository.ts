/** Derive an application name from a repository URL and a directory in it, as the node does from a URL. */
export function deriveName(url: string, subdir = ""): string {
  const last = (path: string) => path.trim().replace(/\/+$/, "").split(/[/:]/).at(-1) ?? "";
  const words = (last(subdir).replace(/^\.$/, "") || last(url).replace(/\.git$/, "")).toLowerCase();
  return words
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^-/, "")
    .slice(0, 40)
    .replace(/-$/, "");
}

/** Return the scheme, user and host of a repository URL, which decide where a credential is sent. */
export function getAuthority(url: string): string {
  return /^(\w+:\/\/[^/]*|[^/:]*)/.exec(url.trim())?.[0] ?? "";
}
