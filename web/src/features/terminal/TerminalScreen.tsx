import "@xterm/xterm/css/xterm.css";
import { FitAddon } from "@xterm/addon-fit";
import { type ITheme, Terminal } from "@xterm/xterm";
import { useEffect, useRef, useState } from "react";
import { readColor, useTheme } from "@/lib/theme";
import { attachSession, type ExecTarget, type SessionStatus } from "./session";

// Operating system commands that set the title (0-2), make a link (8) or use the clipboard (52).
const IGNORED_COMMANDS = [0, 1, 2, 8, 52];

interface TerminalScreenProps {
  /** Each new value starts a session. Without one, the screen keeps its content. */
  target: ExecTarget | undefined;
  /** Must not change between renders. */
  onStatus: (status: SessionStatus) => void;
}

/** Show a terminal that fills its parent. */
export function TerminalScreen({ target, onStatus }: TerminalScreenProps) {
  const element = useRef<HTMLDivElement>(null);
  const [terminal, setTerminal] = useState<Terminal>();
  const theme = useTheme();

  useEffect(() => {
    if (!element.current) return;
    const created = new Terminal({
      fontFamily: getComputedStyle(element.current).fontFamily,
      fontSize: 13,
      lineHeight: 1.2,
      cursorBlink: true,
      scrollback: 10_000,
      minimumContrastRatio: 4.5,
    });
    const fit = new FitAddon();
    created.loadAddon(fit);
    for (const command of IGNORED_COMMANDS) created.parser.registerOscHandler(command, () => true);
    // Tab belongs to the shell, so the keyboard needs another way out.
    created.attachCustomKeyEventHandler((event) => !(event.key === "Tab" && event.shiftKey));
    created.open(element.current);
    fit.fit();
    const observer = new ResizeObserver(() => fit.fit());
    observer.observe(element.current);
    setTerminal(created);
    return () => {
      observer.disconnect();
      created.dispose();
    };
  }, []);

  useEffect(() => {
    if (terminal && theme) terminal.options.theme = readTheme();
  }, [terminal, theme]);

  useEffect(() => {
    if (!terminal || !target) return;
    terminal.reset();
    terminal.focus();
    return attachSession(terminal, target, onStatus);
  }, [terminal, target, onStatus]);

  return <div ref={element} className="absolute inset-y-2 right-1 left-3 font-mono [&_.xterm-viewport]:bg-surface!" />;
}

function readTheme(): ITheme {
  const [red, green, yellow, blue] = ["danger", "success", "warning", "info"].map(readColor);
  return {
    background: readColor("surface"),
    foreground: readColor("fg"),
    cursor: readColor("accent"),
    cursorAccent: readColor("surface"),
    selectionBackground: readColor("line-strong"),
    ...{ red, green, yellow, blue },
    ...{ brightRed: red, brightGreen: green, brightYellow: yellow, brightBlue: blue },
  };
}
