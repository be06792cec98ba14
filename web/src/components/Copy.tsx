import { Check, Copy, SquareTerminal } from "lucide-react";
import { useEffect, useState } from "react";
import { selectedProject } from "@/api/caller";
import { type CliArgument, formatCliCommand } from "@/lib/cli";
import { cn } from "@/lib/cn";
import { useStore } from "@/lib/store";
import { Button, IconButton } from "./Button";
import { MenuItem } from "./DropdownMenu";
import { useT } from "./locales";
import { Tooltip } from "./Tooltip";
import { toast } from "./toast";

/** Show an icon button that copies `text`. */
export function CopyButton({ text, label, className }: { text: string; label?: string; className?: string }) {
  const t = useT();
  const { copied, copy } = useClipboard();
  return (
    <IconButton
      size="sm"
      label={copied ? t("copied") : (label ?? t("copy"))}
      className={className}
      onClick={() => copy(text)}
    >
      {copied ? <Check className="text-success" /> : <Copy />}
    </IconButton>
  );
}

interface CopyCliCommandProps {
  /** The arguments after `iarnet`, unquoted. */
  args?: readonly CliArgument[];
  /** The arguments of several commands, which are copied one per line. */
  commands?: readonly (readonly CliArgument[])[];
  /** Show only the icon. */
  compact?: boolean;
  className?: string;
}

/** Show a button that copies the `iarnet` command for an action. */
export function CopyCliCommand({ args = [], commands = [args], compact, className }: CopyCliCommandProps) {
  const t = useT();
  const { copied, copy } = useClipboard();
  const command = commands.map(useCliFormatter()).join("\n");
  return (
    <Tooltip content={<code className="line-clamp-6 whitespace-pre-wrap">{command}</code>}>
      <Button
        variant="ghost"
        size="sm"
        aria-label={t("copyCli")}
        data-command={command}
        className={cn(compact && "w-7 px-0", className)}
        onClick={() => copy(command)}
      >
        {copied ? <Check className="text-success" /> : <SquareTerminal />}
        {!compact && t("copyCli")}
      </Button>
    </Tooltip>
  );
}

/** Show a menu item that copies an `iarnet` command. */
export function CopyCliMenuItem({ args, label }: { args: readonly CliArgument[]; label?: string }) {
  const t = useT();
  const { copy } = useClipboard();
  const command = useCliFormatter()(args);
  return (
    <MenuItem
      data-command={command}
      onSelect={async () => (await copy(command)) && toast.success(t("copied"), command)}
    >
      <SquareTerminal />
      {label ?? t("copyCli")}
    </MenuItem>
  );
}

/** Show text in a monospace box with a copy button. */
export function CodeBlock({ text, className }: { text: string; className?: string }) {
  return (
    <div
      className={cn("flex items-start gap-2 rounded-md border bg-subtle py-1 pr-1 pl-3 text-left text-fg", className)}
    >
      <pre className="min-w-0 flex-1 whitespace-pre-wrap py-1.5 text-xs wrap-anywhere">{text}</pre>
      <CopyButton text={text} />
    </div>
  );
}

/** Return a function that copies text and reports success, and whether it just did. */
export function useClipboard() {
  const t = useT();
  const [copied, setCopied] = useState(false);
  useEffect(() => {
    if (!copied) return;
    const timer = setTimeout(() => setCopied(false), 1500);
    return () => clearTimeout(timer);
  }, [copied]);
  async function copy(text: string): Promise<boolean> {
    const done = await writeClipboard(text);
    if (!done) toast.info(t("copyFailed"), text);
    setCopied(done);
    return done;
  }
  return { copied, copy };
}

/** Return a function that formats a command for the selected project, unless the command names its own. */
function useCliFormatter(): (args: readonly CliArgument[]) => string {
  const project = useStore(selectedProject);
  return (args) => {
    const own = args.includes("--") ? args.slice(0, args.indexOf("--")) : args;
    const isScoped = own.includes("--project") || own.includes("--all-projects");
    return formatCliCommand(project && !isScoped ? ["--project", project, ...args] : args);
  };
}

async function writeClipboard(text: string): Promise<boolean> {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    // The Clipboard API is missing on plain HTTP, except on loopback.
    const supplyText = (event: ClipboardEvent) => {
      event.clipboardData?.setData("text/plain", text);
      event.preventDefault();
    };
    document.addEventListener("copy", supplyText);
    const done = document.execCommand("copy");
    document.removeEventListener("copy", supplyText);
    return done;
  }
}
