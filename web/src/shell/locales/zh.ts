import type { Translation } from "@/i18n";
import type { en } from "./en";

export const zh: Translation<typeof en> = {
  nav: {
    label: "主导航",
    overview: "概览",
    apps: "应用管理",
    import: "导入应用",
    resources: "算力资源",
    network: "网络",
    status: "运行状态",
  },
};
