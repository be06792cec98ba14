import type { Translation } from "@/i18n";
import type { en } from "./en";

export const zh: Translation<typeof en> = {
  title: "镜像仓库",
  description: "项目拉取私有镜像（包括构建所用的基础镜像）时使用的凭据。",
  registry: "镜像仓库",
  registryHint: "主机名，可带端口，例如 ghcr.io 或 registry.lan:5000。",
  invalidHost: "只填写主机名和端口，不要包含协议、用户或路径。",
  exists: "这将替换已保存的凭据。",
  username: "用户名",
  password: "密码或访问令牌",
  passwordHint: "加密存储，之后不再显示。",
  verify: "先向镜像仓库验证凭据",
  pullOnly: "仅拉取",
  pullOnlyOption: "仅拉取：该凭据不能推送，可以交给 Kubernetes 集群",
  actions: "操作",
  add: "添加凭据",
  save: "保存",
  replaceOf: "替换 {{name}} 的凭据",
  saved: "已保存 {{name}} 的凭据",
  remove: "移除",
  removeOf: "移除 {{name}} 的凭据",
  removeEffect: "运行中的实例不受影响。该项目将无法再从此镜像仓库拉取私有镜像。",
  removePullOnlyEffect: "运行中的实例不受影响。集群将无法再从此镜像仓库拉取私有镜像。",
  empty: "暂无凭据",
  emptyHint: "公开镜像不需要凭据。",
};
