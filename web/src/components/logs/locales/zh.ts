import type { Translation } from "@/i18n";
import type { en } from "./en";

export const zh: Translation<typeof en> = {
  search: "搜索日志",
  previous: "上一个匹配项",
  next: "下一个匹配项",
  position: "{{position}} / {{total}}",
  matches_other: "{{total}} 个匹配项",
  onlyMatches: "只显示匹配的行",
  timestamps: "显示时间戳",
  wrap: "自动换行",
  download: "下载",
  trace: "调用链",
  follow: "跟随",
  newLines: "显示新日志",
  lines_other: "{{total}} 行",
  omitted: "另有 {{total}} 个字符",
  empty: "没有输出",
  filtered: "没有匹配的行",
  filteredHint: "请修改搜索内容或筛选条件。",
};
