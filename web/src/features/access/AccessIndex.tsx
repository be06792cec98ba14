import { Navigate } from "react-router";
import { useCanOpen } from "@/access";
import { ACCESS_TABS } from "./AccessHeader";

/** Open the first tab that the user may open. */
export default function AccessIndex() {
  const canOpen = useCanOpen();
  return <Navigate replace to={ACCESS_TABS.map((tab) => `/access/${tab}`).find((path) => canOpen(path)) ?? "/"} />;
}
