import { getLanguage, type Language } from "@/i18n";

const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
const TIME_UNITS = {
  en: { d: "d", h: "h", m: "m", s: "s", ms: "ms" },
  zh: { d: "天", h: "小时", m: "分", s: "秒", ms: "毫秒" },
};

/** Format a number with grouping and at most `digits` decimals. */
export function formatNumber(value: number, digits = 1): string {
  return value.toLocaleString("en", { maximumFractionDigits: digits });
}

/** Format bytes in binary units: `1.5 GiB`. */
export function formatBytes(bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(Math.abs(bytes), 1)) / 10), BYTE_UNITS.length - 1);
  const value = bytes / 1024 ** power;
  return `${formatNumber(value, power === 0 || value >= 100 ? 0 : 1)} ${BYTE_UNITS[power]}`;
}

/** Format a number of cores (not millicores): `0.25 cores`. */
export function formatCores(cores: number, language: Language = getLanguage()): string {
  const value = formatNumber(cores, cores < 0.1 ? 3 : 2);
  return `${value} ${language === "zh" ? "核" : value === "1" ? "core" : "cores"}`;
}

/** Format a fraction, where 1 is 100%. */
export function formatPercent(fraction: number): string {
  return `${formatNumber(fraction * 100, fraction < 0.1 ? 1 : 0)}%`;
}

/** Format seconds with at most two units: `850ms`, `4.2s`, `3m 5s`, `2d 4h`. */
export function formatDuration(seconds: number, language: Language = getLanguage()): string {
  const unit = TIME_UNITS[language];
  if (seconds < 0.9995) return `${Math.round(Math.max(seconds, 0) * 1000)}${unit.ms}`;
  if (seconds < 10) return `${formatNumber(seconds)}${unit.s}`;
  const whole = Math.round(seconds);
  const parts = [
    [Math.floor(whole / 86400), unit.d],
    [Math.floor(whole / 3600) % 24, unit.h],
    [Math.floor(whole / 60) % 60, unit.m],
    [whole % 60, unit.s],
  ] as const;
  const first = parts.findIndex(([count]) => count > 0);
  const shown = parts.slice(first, first + 2).filter(([count]) => count > 0);
  return shown.map(([count, name]) => `${count}${name}`).join(" ");
}

/** Format a point in time in the browser's time zone. */
export function formatDateTime(time: string | number | Date, language: Language = getLanguage()): string {
  return new Date(time).toLocaleString(language, { dateStyle: "medium", timeStyle: "medium", hourCycle: "h23" });
}

/** Format a point in time relative to `now` (milliseconds since the epoch): `5 minutes ago`. */
export function formatRelativeTime(time: string | number | Date, now: number, language = getLanguage()): string {
  const seconds = (new Date(time).getTime() - now) / 1000;
  const distance = Math.abs(seconds);
  if (distance < 10) return language === "zh" ? "刚刚" : "just now";
  const format = new Intl.RelativeTimeFormat(language);
  if (distance < 60) return format.format(Math.trunc(seconds), "second");
  if (distance < 3600) return format.format(Math.trunc(seconds / 60), "minute");
  if (distance < 86400) return format.format(Math.trunc(seconds / 3600), "hour");
  return format.format(Math.trunc(seconds / 86400), "day");
}

/** Abbreviate a commit hash. */
export function formatCommit(commit: string): string {
  return commit.slice(0, 7);
}
