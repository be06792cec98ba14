// Runs before the first paint, so that a dark page never flashes white. `src/lib/theme.ts` takes over afterwards.
{
  const choice = localStorage.getItem("iarnet.theme");
  const dark = choice === "dark" || (choice !== "light" && matchMedia("(prefers-color-scheme: dark)").matches);
  document.documentElement.classList.toggle("dark", dark);
}
