import { createPersistentStore } from "@/lib/store";

/** The API token. Unlike a cookie, `localStorage` is isolated by port, so deployed applications cannot read it. */
export const token = createPersistentStore("iarnet.token");
