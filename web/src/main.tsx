import { QueryClientProvider } from "@tanstack/react-query";
import { Tooltip } from "radix-ui";
import { createRoot } from "react-dom/client";
import { createBrowserRouter } from "react-router";
import { RouterProvider } from "react-router/dom";
import { watchChanges } from "./api/live";
import { queryClient } from "./api/queries";
import { watchLanguage } from "./i18n";
import { watchTheme } from "./lib/theme";
import { pages } from "./routes";
import { ErrorPage, NotFoundPage } from "./shell/ErrorPages";
import { Layout } from "./shell/Layout";
import { watchSignInLinks } from "./shell/session";
import "./styles.css";

watchSignInLinks();
watchTheme();
watchLanguage();
watchChanges();

const content = {
  ErrorBoundary: ErrorPage,
  HydrateFallback: () => null,
  children: [...pages, { path: "*", Component: NotFoundPage }],
};
const router = createBrowserRouter([{ Component: Layout, ErrorBoundary: ErrorPage, children: [content] }], {
  basename: "/ui/",
});

createRoot(document.getElementById("root") as HTMLElement).render(
  <QueryClientProvider client={queryClient}>
    <Tooltip.Provider delayDuration={300}>
      <RouterProvider router={router} />
    </Tooltip.Provider>
  </QueryClientProvider>,
);
