import { queryClient } from "./queries";
import { openSocket } from "./socket";
import { token } from "./token";

/** Invalidate queries whenever the node reports a change. */
export function watchChanges(): void {
  if (!token.get()) return;
  const socket = openSocket("/api/v1/changes");
  socket.onmessage = () => void queryClient.invalidateQueries();
  socket.onclose = () => setTimeout(watchChanges, 1000);
}
