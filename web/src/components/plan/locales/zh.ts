import type { Translation } from "@/i18n";
import type { en } from "./en";

export const zh: Translation<typeof en> = {
  upToDate: "没有变更，应用已是最新状态。",
  operations: "操作",
  settings: "iarnet.yaml 中的设置",
  setting: "设置",
  details: "详情",
  action: { create: "创建", update: "更新", remove: "移除", keep: "保留" },
  placement: "调度位置",
  irreversible: "以下影响无法通过回滚撤销",
  operation: "操作",
  component: "组件",
  provider: "算力资源",
  target: "目标",
  reason: "原因",
  score: "得分 {{score}}",
  rejected: "不可用",
  borrowed: "对等节点",
  kept_other: "{{count}} 个实例保持不变：{{names}}",
  kind: {
    build: "构建镜像",
    pull: "拉取镜像",
    serve: "配置路由",
    deploy: "启动实例",
    ready: "等待就绪",
    exec: "检查集群",
    commit: "切换流量",
    "step-down": "移交角色",
    remove: "移除实例",
    release: "释放网络",
  },
};
