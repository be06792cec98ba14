import { useState } from "react";

/** An unsaved change of a file. `original` is `null` for a new file, and `text` for a deleted one. */
export interface Draft {
  original: string | null;
  text: string | null;
}

export type Drafts = ReturnType<typeof useDrafts>;

/** Hold unsaved changes by path. `parent` is the commit that they were made to, or `null` if there are none. */
export function useDrafts() {
  const [state, setState] = useState({ parent: "", files: new Map<string, Draft>() });
  return {
    parent: state.files.size ? state.parent : null,
    files: state.files,
    /** Record a change, or forget it if the file is as it was. */
    change(parent: string, path: string, draft: Draft | null) {
      setState((old) => {
        const files = new Map(old.files);
        if (draft && draft.text !== draft.original) files.set(path, draft);
        else files.delete(path);
        return { parent, files };
      });
    },
    /** Move the changes onto another commit. */
    move: (parent: string) => setState((old) => ({ ...old, parent })),
    clear: () => setState({ parent: "", files: new Map() }),
  };
}

/** Return how a draft changes its file. */
export function getDraftStatus({ original, text }: Draft): "added" | "deleted" | "modified" {
  return original === null ? "added" : text === null ? "deleted" : "modified";
}
