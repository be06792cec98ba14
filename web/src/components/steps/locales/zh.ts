import type { Translation } from "@/i18n";
import type { en } from "./en";

export const zh: Translation<typeof en> = {
  status: "查看状态",
  change: "查看变更",
  logs: "查看日志",
  deployments: "查看部署",
  variables: "变量",
  settings: "更改设置",
  volumes: "存储卷",
  backups: "备份",
  providers: "算力资源",
  network: "网络",
  registries: "镜像仓库",
  quotas: "配额",
  nodeLog: "节点日志",
  retry: "重试…",
  retryWith: "以 {{settings}} 重试",
  cancel: "取消变更",
  deploy: "部署 {{app}}",
  start: "启动 {{app}}",
  stop: "停止 {{app}}",
  restart: "重启 {{app}}",
  cancelTitle: "取消 {{app}} 正在进行的变更？",
  cancelEffect: "变更将被中断，已完成的部分将回滚。",
  cancelConfirm: "取消并回滚",
  cancelling: "正在取消 {{app}} 的变更",
};
