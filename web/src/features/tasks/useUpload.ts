import { useMutation } from "@tanstack/react-query";
import { fetchWithToken, type Schemas } from "@/api/client";

/** Return a mutation that uploads files in order, and reports each as an input of a task. */
export function useUpload(onUploaded: (input: { name: string; upload: string }) => void) {
  return useMutation({
    async mutationFn(files: readonly File[]) {
      for (const file of files) {
        const headers = { "Content-Type": "application/octet-stream" };
        const response = await fetchWithToken("/api/v1/task-uploads", { method: "POST", headers, body: file });
        const { id }: Schemas["TaskUpload"] = await response.json();
        onUploaded({ name: file.name, upload: id });
      }
    },
  });
}
