import type { Translation } from "@/i18n";
import type { en } from "./en";

export const zh: Translation<typeof en> = {
  empty: "该时间范围内没有数据",
  summary: "{{name}}：最新 {{latest}}，最小 {{min}}，最大 {{max}}。",
  keys: "使用方向键查看历史数值。",
  range: "时间范围",
  ranges: { "15m": "15分", "1h": "1小时", "6h": "6小时", "24h": "24小时", "7d": "7天", "30d": "30天" },
  cpu: "CPU（核）",
  memory: "内存",
  gpu: "GPU 利用率",
  gpuMemory: "显存",
  storage: "存储",
  network: "应用网络流量",
  machine: "整机",
  applications: "应用",
  received: "接收",
  sent: "发送",
};
