const DELAYS_MS = [100, 200, 400, 800, 1000];

/** The messages of Chromium, Firefox, Safari and Vite for a script or style sheet that could not be loaded. */
const LOAD_FAILURE = /dynamically imported module|Importing a module script failed|Unable to preload/;

/**
 * Repeat an attempt for about 2.5 s while it fails with a transient error, then throw the last error.
 *
 * Chromium fails its pending requests with ERR_NETWORK_CHANGED, even on loopback, whenever a container starts on the
 * same machine. That happens in every deployment.
 */
export async function retry<T>(attempt: () => Promise<T>, isTransient: (error: unknown) => boolean): Promise<T> {
  for (const delayMs of DELAYS_MS) {
    try {
      return await attempt();
    } catch (error) {
      if (!isTransient(error)) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, delayMs));
  }
  return attempt();
}

/** Return whether an error says that a script or style sheet could not be loaded. */
export function isLoadFailure(error: unknown): boolean {
  return LOAD_FAILURE.test(String(error));
}

/**
 * Load a module, and retry if it, a dependency or a style sheet fails to load: `loadModule(() => import("./Page"))`.
 *
 * Older browsers remember a failed import until the page is reloaded, which the error page then offers.
 */
export function loadModule<T>(load: () => Promise<T>): Promise<T> {
  return retry(load, isLoadFailure);
}
