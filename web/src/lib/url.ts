/** Return whether a URL is absolute and uses HTTP or HTTPS, so that following it cannot run a script. */
export function isHttpUrl(url: string): boolean {
  try {
    return ["http:", "https:"].includes(new URL(url).protocol);
  } catch {
    return false;
  }
}
