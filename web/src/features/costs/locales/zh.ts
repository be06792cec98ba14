import type { Translation } from "@/i18n";
import type { en } from "./en";

export const zh: Translation<typeof en> = {
  title: "成本",
  description: "按算力资源的价格统计已预留的资源时长。",
  sections: "成本分区",
  cost: "成本",
  amounts: {
    core_hours: "核时",
    memory_gib_hours: "内存（GiB·时）",
    gpu_hours: "GPU 卡时",
    storage_gib_hours: "存储（GiB·时）",
  },
  period: {
    label: "时间范围（UTC）",
    custom: "自定义",
    first: "开始日期",
    last: "结束日期",
  },
  kinds: {
    application: "应用",
    task: "任务",
    claim: "GPU 声明",
    allocation: "资源分配",
  },
  directions: {
    borrowed: "借入",
    lent: "借出",
  },
  report: {
    title: "报表",
    by: "分组方式",
    export: "导出 CSV",
    empty: "此时间范围内没有用量",
    ownerCost: "所有者计量的成本",
    fetched: "获取于 {{time}}",
    truncated: "显示 {{total}} 行中的 {{shown}} 行，导出的 CSV 包含全部数据。",
    unpriced: "{{names}} 上的部分用量没有价格",
    excludesLent: "不含借给对等节点的部分",
  },
  groupings: {
    application: "应用",
    task: "应用和任务",
    project: "项目",
    provider: "算力资源",
    peer: "对等节点",
    lease: "对等节点租约",
  },
  advice: {
    title: "优化建议",
    empty: "没有闲置或配置过高的应用",
    emptyHint: "建议基于运行中应用的预留量与最近七天实际用量的对比。",
    kinds: {
      idle: "闲置",
      oversized: "配置过高",
    },
    saving: "每月可节省 {{cost}}（{{cores}} 核时，内存 {{memory}} GiB·时）。",
    noHistory: "以下应用的监控数据不足 {{hours}} 小时：{{names}}",
  },
  records: {
    title: "对等节点租约",
    hint: "租约用量由所有者计量，所有者和借用方看到的记录相同。",
    empty: "此时间范围内没有对等节点租约的用量记录",
    peer: "对等节点",
    instance: "实例",
    time: "时间",
    open: "进行中",
    truncated: "仅显示最新的 {{total}} 条记录。如需查看更早的记录，请缩短时间范围。",
  },
};
