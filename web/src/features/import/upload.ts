import { api, unwrap } from "@/api/client";

/** Return an image's name without its tag and digest. */
export function getImageName(image: string): string {
  return image.replace(/(:[\w.-]*)?(@.*)?$/, "");
}

/** Upload a Compose file, or a file that runs an image, and return the source of an application. */
export async function uploadSource(kind: "image" | "compose", text: string): Promise<{ url: string; ref: string }> {
  const texts: Record<string, string> =
    kind === "image"
      ? { "iarnet.yaml": `components:\n  app:\n    image: ${JSON.stringify(text)}\n` }
      : { "compose.yaml": text };
  const message = kind === "image" ? text : "Pasted Compose file";
  const { commit } = await unwrap(api.POST("/api/v1/uploads", { body: { texts, message } }));
  // Another file gets another URL, so that it does not replace an application of the same name.
  return { url: `upload:${kind}/${kind === "image" ? getImageName(text) : commit.slice(0, 12)}`, ref: commit };
}
