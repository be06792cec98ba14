import { editor, KeyCode } from "monaco-editor/editor";
import { useEffect, useEffectEvent, useRef } from "react";
import { flushSync } from "react-dom";
import { useTheme } from "@/lib/theme";
import { normalizeText } from "./lineEndings";
import { applyTheme, createModel, EDITOR_OPTIONS } from "./monaco";

interface TextEditorProps {
  path: string;
  text: string;
  label: string;
  /** Receives normalized text. Without it, the editor is read-only. */
  onChange?: (text: string) => void;
}

/** Edit one file. Tab indents, so Escape moves the focus out of the editor. */
export function TextEditor({ path, text, label, onChange }: TextEditorProps) {
  const container = useContainer();
  const instance = useRef<editor.IStandaloneCodeEditor>(null);
  const reportChange = useEffectEvent((value: string) => onChange?.(value));
  const getText = useEffectEvent(() => normalizeText(text));
  const readOnly = !onChange;

  useEffect(() => {
    const element = container.current as HTMLElement;
    const model = createModel(path, getText());
    const created = editor.create(element, { ...EDITOR_OPTIONS, model });
    created.onDidChangeModelContent(({ isFlush }) => {
      // A later render could be a keystroke behind. Its `text` would replace the model's and reset the cursor.
      if (!isFlush) flushSync(() => reportChange(model.getValue(editor.EndOfLinePreference.LF)));
    });
    const leave = created.addAction({
      id: "leave",
      label: "",
      keybindings: [KeyCode.Escape],
      keybindingContext: "!findWidgetVisible && !editorHasMultipleSelections",
      run: () => element.closest("section")?.querySelector<HTMLElement>("[data-editor-exit]")?.focus(),
    });
    instance.current = created;
    return () => {
      leave.dispose();
      created.dispose();
      model.dispose();
    };
  }, [container, path]);

  useEffect(() => {
    instance.current?.updateOptions({ readOnly, tabFocusMode: readOnly, ariaLabel: label });
  }, [readOnly, label]);

  useEffect(() => {
    const model = instance.current?.getModel();
    const normalized = normalizeText(text);
    if (model && model.getValue(editor.EndOfLinePreference.LF) !== normalized) model.setValue(normalized);
  }, [text]);

  return <div ref={container} className="absolute inset-0" />;
}

interface DiffEditorProps {
  path: string;
  before: string;
  after: string;
  beforeLabel: string;
  afterLabel: string;
}

/** Compare two texts side by side, or inline where there is little room. */
export function DiffEditor({ path, before, after, beforeLabel, afterLabel }: DiffEditorProps) {
  const container = useContainer();
  useEffect(() => {
    const original = createModel(path, normalizeText(before));
    const modified = createModel(path, normalizeText(after));
    const created = editor.createDiffEditor(container.current as HTMLElement, {
      ...EDITOR_OPTIONS,
      readOnly: true,
      tabFocusMode: true,
      ignoreTrimWhitespace: false,
      renderOverviewRuler: false,
      renderGutterMenu: false,
      renderSideBySideInlineBreakpoint: 720,
    });
    keepLabel(created.getOriginalEditor(), beforeLabel);
    keepLabel(created.getModifiedEditor(), afterLabel);
    const comparison = created.createViewModel({ original, modified });
    created.setModel(comparison);
    created.revealFirstDiff();
    return () => {
      // In any other order, a comparison that is still running fails with an uncaught error.
      for (const each of [comparison, created, original, modified]) each.dispose();
    };
  }, [container, path, before, after, beforeLabel, afterLabel]);
  return <div ref={container} className="absolute inset-0" />;
}

/** Label one side of a diff. The diff editor clears the labels of its own options whenever its layout changes. */
function keepLabel(side: editor.ICodeEditor, ariaLabel: string): void {
  const apply = () => {
    if (side.getOption(editor.EditorOption.ariaLabel) !== ariaLabel) side.updateOptions({ ariaLabel });
  };
  side.onDidChangeConfiguration(apply);
  apply();
}

function useContainer() {
  const theme = useTheme();
  useEffect(() => applyTheme(theme), [theme]);
  return useRef<HTMLDivElement>(null);
}
