import type { Translation } from "@/i18n";
import type { en } from "./en";

export const zh: Translation<typeof en> = {
  title: "渐进发布",
  description: "新版本与稳定版本同时运行，直到全量发布或回滚。",
  emptyHint: "暂无。为组件选择金丝雀或蓝绿策略后，它的下一次更新就会渐进发布。",
  revisions: "从 r{{stable}} 到 r{{revision}}",
  step: "第 {{step}} 步，共 {{total}} 步",
  problem: "发布未能结束，IARNet 将重试",
  share: "{{name}} 的请求中由新版本处理的比例",
  preview: "预览",
  comparison: "{{name}} 的版本",
  stable: "r{{number}}（稳定）",
  candidate: "r{{number}}（新）",
  columns: { revision: "版本", traffic: "流量", responses: "响应数", errors: "错误率", p95: "p95 延迟" },
  strategies: { rolling: "滚动", canary: "金丝雀", "blue-green": "蓝绿", ab: "A/B" },
  verdicts: { pass: "通过", fail: "未通过", inconclusive: "尚无结论" },
  promote: {
    label: "全量发布",
    title: "全量发布 {{app}} 的 r{{revision}}？",
    effect: "所有请求都将发往 r{{revision}}。",
    unproven: "分析尚未通过，其余步骤将被跳过。",
  },
  finish: {
    label: "完成",
    title: "完成 {{app}} 的发布？",
    effect: "r{{stable}} 将被移除，之后无法立即切回。",
  },
  abort: {
    label: "回滚",
    title: "将 {{app}} 回滚到 r{{stable}}？",
    effect: "所有请求立即发往 r{{stable}}，r{{revision}} 将被移除。",
  },
  showAll: "显示更早的发布",
  strategy: "发布策略",
};
