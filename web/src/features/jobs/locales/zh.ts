import type { Translation } from "@/i18n";
import type { en } from "./en";

export const zh: Translation<typeof en> = {
  title: "定时任务",
  description: "应用按计划运行的命令，每次都在组件的新容器中运行。",
  empty: "没有定时任务",
  emptyHint: "在 `iarnet.yaml` 的 `schedules` 中声明，然后部署应用。",
  job: "定时任务",
  schedule: "计划",
  next: "下次运行",
  last: "上次运行",
  actions: "操作",
  status: { paused: "已暂停", stopped: "应用已停止" },
  overlap: {
    skip: "运行期间跳过",
    queue: "等待上一次运行结束",
    replace: "停止上一次运行",
    allow: "允许同时运行",
  },
  timeout: "超时 {{duration}}",
  problem: "上一次未能运行：{{problem}}",
  trigger: "立即运行 {{name}}",
  triggered: "已启动 {{name}}",
  pause: "暂停 {{name}}",
  resume: "恢复 {{name}}",
  history: "{{name}} 的运行记录",
  noRuns: "还没有运行记录",
  emptyAction: "打开代码",
  chooseApp: "选择应用",
};
