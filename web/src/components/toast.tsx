import { toast as sonner } from "sonner";
import { Alert, Problem } from "./Problem";

const CLASSES = "w-(--width) max-w-full font-sans text-sm shadow-lg";

/** Brief notifications. `error` takes anything that `Problem` shows, so it fits a mutation's `onError`. */
export const toast = {
  success(title: string, description?: string): void {
    sonner.custom(() => (
      <Alert tone="success" title={title} className={CLASSES}>
        {description}
      </Alert>
    ));
  },
  info(title: string, description?: string): void {
    sonner.custom(() => (
      <Alert title={title} className={CLASSES}>
        {description}
      </Alert>
    ));
  },
  error(error: unknown): void {
    sonner.custom(() => <Problem error={error} className={CLASSES} />, { duration: 12_000 });
  },
};
