import type { Translation } from "@/i18n";
import type { en } from "./en";

export const zh: Translation<typeof en> = {
  label: "组件依赖图",
  dependsOn: "依赖 {{names}}",
  disconnect: "断开 {{from}} 对 {{to}} 的依赖",
  connect: "拖动到 {{name}} 所依赖的组件",
  zoomIn: "放大",
  zoomOut: "缩小",
  fit: "适应窗口",
  kind: {
    web: "Web 应用",
    api: "API 服务",
    worker: "后台进程",
    database: "数据库",
    cache: "缓存",
    queue: "消息队列",
    job: "一次性任务",
    static: "静态站点",
  },
};
