// Runs before the first paint, so that a dark page never flashes white. `src/lib/theme.ts` takes over afterwards.
{
  const choice = localStorage.getItem("iarnet.theme");
  const dark = choice === "dark" || (choice !== "light" && matchMedia("(prefers-color-scheme: dark)").matches);
  document.documentElement.classList.toggle("dark", dark);
}

// The application cannot retry its own script and style sheet. Nothing has been entered yet, so a reload loses nothing.
{
  const KEY = "iarnet.reloads";
  const MAX_RELOADS = 3;
  let hasFailed = false;
  const recordFailure = ({ target }) => {
    hasFailed ||= target.matches?.('script[type="module"], link[href*="/assets/index-"]');
  };
  addEventListener("error", recordFailure, { capture: true });
  addEventListener("load", () => {
    const reloads = Number(sessionStorage.getItem(KEY));
    if (!hasFailed || reloads >= MAX_RELOADS) return sessionStorage.removeItem(KEY);
    sessionStorage.setItem(KEY, reloads + 1);
    setTimeout(() => location.reload(), 500 * reloads);
  });
}
