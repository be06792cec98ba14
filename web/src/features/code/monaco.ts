// Only the editor, a few editing features and syntax highlighting are bundled. Language services would add workers.
import { editor, languages } from "monaco-editor/editor";
import EditorWorker from "monaco-editor/editor/editor.worker?worker";
import "monaco-editor/features/bracketMatching/register";
import "monaco-editor/features/clipboard/register";
import "monaco-editor/features/codeEditor/register";
import "monaco-editor/features/codicon/register";
import "monaco-editor/features/comment/register";
import "monaco-editor/features/diffEditor/register";
import "monaco-editor/features/find/register";
import "monaco-editor/features/folding/register";
import "monaco-editor/features/linesOperations/register";
import "monaco-editor/features/multicursor/register";
import "monaco-editor/features/readOnlyMessage/register";
import "monaco-editor/features/unicodeHighlighter/register";
import "monaco-editor/features/wordOperations/register";
import "monaco-editor/languages/definitions/cpp/register";
import "monaco-editor/languages/definitions/csharp/register";
import "monaco-editor/languages/definitions/css/register";
import "monaco-editor/languages/definitions/dockerfile/register";
import "monaco-editor/languages/definitions/elixir/register";
import "monaco-editor/languages/definitions/go/register";
import "monaco-editor/languages/definitions/graphql/register";
import "monaco-editor/languages/definitions/hcl/register";
import "monaco-editor/languages/definitions/html/register";
import "monaco-editor/languages/definitions/ini/register";
import "monaco-editor/languages/definitions/java/register";
import "monaco-editor/languages/definitions/javascript/register";
import "monaco-editor/languages/definitions/kotlin/register";
import "monaco-editor/languages/definitions/less/register";
import "monaco-editor/languages/definitions/lua/register";
import "monaco-editor/languages/definitions/markdown/register";
import "monaco-editor/languages/definitions/php/register";
import "monaco-editor/languages/definitions/protobuf/register";
import "monaco-editor/languages/definitions/python/register";
import "monaco-editor/languages/definitions/ruby/register";
import "monaco-editor/languages/definitions/rust/register";
import "monaco-editor/languages/definitions/scala/register";
import "monaco-editor/languages/definitions/scss/register";
import "monaco-editor/languages/definitions/shell/register";
import "monaco-editor/languages/definitions/sql/register";
import "monaco-editor/languages/definitions/typescript/register";
import "monaco-editor/languages/definitions/xml/register";
import "monaco-editor/languages/definitions/yaml/register";
import { readColor, type Theme } from "@/lib/theme";

self.MonacoEnvironment = { getWorker: () => new EditorWorker() };

/** Options of the editor and of the diff editor. */
export const EDITOR_OPTIONS = {
  automaticLayout: true,
  fontFamily: getComputedStyle(document.documentElement).getPropertyValue("--font-mono"),
  fontSize: 13,
  hideCursorInOverviewRuler: true,
  lineHeight: 20,
  lineNumbersMinChars: 4,
  minimap: { enabled: false },
  overviewRulerBorder: false,
  padding: { top: 8, bottom: 8 },
  scrollBeyondLastLine: false,
  scrollbar: { alwaysConsumeMouseWheel: false, verticalScrollbarSize: 10, horizontalScrollbarSize: 10 },
  unicodeHighlight: { ambiguousCharacters: false },
  unusualLineTerminators: "off",
} satisfies editor.IEditorOptions;

/** Files without a grammar of their own, and the closest one. */
const SIMILAR_LANGUAGES: [RegExp, string][] = [
  [/\.jsonc?$/, "javascript"],
  [/\.(vue|svelte)$/, "html"],
  [/\.(toml|cfg|conf)$|^\.env/, "ini"],
  [/^(dockerfile|containerfile)/, "dockerfile"],
];
const TOKEN_COLORS = {
  "": "fg",
  comment: "muted",
  delimiter: "muted",
  keyword: "accent",
  metatag: "muted",
  number: "warning",
  regexp: "warning",
  string: "success",
  tag: "accent",
  type: "info",
  key: "info",
  variable: "info",
  "attribute.name": "info",
  "attribute.value": "success",
};

/** Create a model of normalized text, highlighted according to the file's name. */
export function createModel(path: string, text: string): editor.ITextModel {
  const name = path.slice(path.lastIndexOf("/") + 1).toLowerCase();
  const known = languages
    .getLanguages()
    .find(({ extensions = [], filenames = [] }) =>
      [...extensions, ...filenames].some((ending) => name.endsWith(ending.toLowerCase())),
    );
  const similar = SIMILAR_LANGUAGES.find(([pattern]) => pattern.test(name));
  const model = editor.createModel(text, known?.id ?? similar?.[1] ?? "plaintext");
  model.setEOL(editor.EndOfLineSequence.LF);
  return model;
}

/** Give all editors the console's current colors. */
export function applyTheme(theme: Theme): void {
  // The build shortens colors such as #ffffff, and Monaco accepts only the long form.
  const color = (token: string) => readColor(token).replace(/^#(.)(.)(.)$/, "#$1$1$2$2$3$3");
  editor.defineTheme("console", {
    base: theme === "dark" ? "vs-dark" : "vs",
    inherit: false,
    rules: Object.entries(TOKEN_COLORS).map(([token, name]) => ({ token, foreground: color(name) })),
    colors: {
      "editor.background": color("surface"),
      "editor.foreground": color("fg"),
      "editor.lineHighlightBackground": color("canvas"),
      "editor.selectionBackground": `${color("accent")}38`,
      "editorLineNumber.foreground": color("muted"),
      "editorLineNumber.activeForeground": color("fg"),
      "editorIndentGuide.background1": color("line"),
      "editorWidget.background": color("raised"),
      "diffEditor.insertedLineBackground": color("success-soft"),
      "diffEditor.insertedTextBackground": `${color("success")}22`,
      "diffEditor.removedLineBackground": color("danger-soft"),
      "diffEditor.removedTextBackground": `${color("danger")}22`,
      "diffEditor.unchangedRegionBackground": color("subtle"),
      "editorBracketHighlight.foreground1": color("muted"),
      "editorBracketHighlight.foreground2": color("accent"),
      "editorBracketHighlight.foreground3": color("info"),
      focusBorder: color("accent"),
    },
  });
  editor.setTheme("console");
}
