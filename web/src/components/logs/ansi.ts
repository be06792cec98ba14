/** Splits untrusted terminal output into plain text and styles. The syntax is that of ECMA-48, section 5. */

/** The colors of SGR 30-37, in order. The theme decides how each looks, so that text stays readable. */
export const COLORS = ["black", "red", "green", "yellow", "blue", "magenta", "cyan", "white"] as const;
export type Color = (typeof COLORS)[number];

/** Backgrounds, inversion and concealment are left out, because they could hide text. */
export interface Style {
  color?: Color | undefined;
  bold?: boolean;
  dim?: boolean;
  italic?: boolean;
  underline?: boolean;
}

/** A style that applies from the offset `start` in the plain text until the next run. */
export interface StyleRun {
  start: number;
  style: Style;
}

const MAX_RUNS = 200;

const CONTROL_SEQUENCE = String.raw`(?:\x1b\[|\x9b)([0-?]*)[ -/]*([@-~]?)`;
// Such as a link, a title or a write to the clipboard.
const CONTROL_STRING = String.raw`(?:\x1b[\]PX^_]|[\x90\x98\x9d-\x9f])[^\x07\x1b\x9c]*(?:\x07|\x1b\\|\x9c)?`;
const OTHER_ESCAPE = String.raw`\x1b[ -/]*[0-~]?`;
// Includes the characters that reorder text.
const CONTROL_CHARACTER = String.raw`[\x00-\x08\x0a-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]`;
const ESCAPE = new RegExp([CONTROL_SEQUENCE, CONTROL_STRING, OTHER_ESCAPE, CONTROL_CHARACTER].join("|"), "g");

/** Return a line's text without escapes and control characters, and the styles that its SGR sequences select. */
export function parseAnsi(raw: string): { text: string; runs: StyleRun[] } {
  const runs: StyleRun[] = [];
  let [text, position] = ["", 0];
  let style: Style = {};
  for (const match of raw.matchAll(ESCAPE)) {
    text += raw.slice(position, match.index);
    position = match.index + match[0].length;
    const parameters = match[1] ?? "";
    // What a progress bar would overwrite stays visible, so that a line can't hide its beginning.
    if ((match[0] === "\r" || match[0] === "\n") && text && position < raw.length) text += " ";
    if (match[2] !== "m" || !/^[\d;:]*$/.test(parameters)) continue;
    style = applySgr(style, parameters);
    if (runs.at(-1)?.start === text.length) runs.pop();
    if (runs.length < MAX_RUNS) runs.push({ start: text.length, style });
  }
  return { text: text + raw.slice(position), runs };
}

const ATTRIBUTES: Record<number, Style> = {
  1: { bold: true },
  2: { dim: true },
  3: { italic: true },
  4: { underline: true },
  22: { bold: false, dim: false },
  23: { italic: false },
  24: { underline: false },
  39: { color: undefined },
};

function applySgr(before: Style, parameters: string): Style {
  let style = before;
  const pending = parameters.split(";");
  for (let next = pending.shift(); next !== undefined; next = pending.shift()) {
    const [code = 0, ...inline] = next.split(":").map(Number);
    if (code === 0) style = {};
    else if ((code >= 30 && code <= 37) || (code >= 90 && code <= 97)) style = { ...style, color: COLORS[code % 10] };
    else if (code === 38 || code === 48 || code === 58) {
      const values = inline.length ? inline : pending.splice(0, pending[0] === "2" ? 4 : 2).map(Number);
      if (code === 38) style = { ...style, color: approximateColor(values) };
    } else style = { ...style, ...ATTRIBUTES[code] };
  }
  return style;
}

/** Return the basic color that is nearest to `[5, index]` (xterm's 256 colors) or `[2, red, green, blue]`. */
function approximateColor(values: number[]): Color | undefined {
  const [mode, index = 0] = values;
  if (mode === 5 && index < 16) return COLORS[index % 8];
  if (mode === 5 && index >= 232) return "white";
  const cube = index - 16;
  const channels = mode === 5 ? [Math.floor(cube / 36), Math.floor(cube / 6) % 6, cube % 6] : values.slice(-3);
  const threshold = Math.max(...channels) * 0.6;
  return COLORS[channels.reduce((bits, value, bit) => (value > threshold ? bits | (1 << bit) : bits), 0)];
}
