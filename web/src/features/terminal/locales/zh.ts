import type { Translation } from "@/i18n";
import type { en } from "./en";

export const zh: Translation<typeof en> = {
  label: "终端",
  instance: "实例",
  command: "命令",
  connect: "连接",
  disconnect: "断开连接",
  idle: "在实例中打开 shell",
  idleHint: "选择实例并连接。实例被替换后，存储卷之外的更改会丢失。",
  empty: "没有运行中的实例",
  emptyHint: "启动或部署应用后即可打开终端。",
  unbalanced: "请输入命令，并确保引号成对。",
  leave: "按 Shift+Tab 可离开终端",
  states: {
    idle: "未连接",
    connecting: "连接中",
    connected: "已连接",
    closed: "已断开",
    exited: "已退出，退出码 {{code}}",
    failed: "失败",
  },
  missingCommand: "镜像中可能没有这个命令。请尝试其他命令，例如 `bash`。",
};
