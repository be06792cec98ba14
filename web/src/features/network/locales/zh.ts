import type { Translation } from "@/i18n";
import type { en } from "./en";

export const zh: Translation<typeof en> = {
  "title": "网络",
  "subtitle": "本节点已知的节点，以及其上运行的应用。",
  "thisNode": "本节点",
  "more": "更多操作",
  "cancel": "取消",
  "done": "完成",
  "roles": {
    "admin": "管理节点",
    "member": "成员",
    "none": "非成员"
  },
  "tiles": {
    "nodes": "节点",
    "nodesHint": "包括本节点",
    "alive": "在线节点",
    "failing_other": "{{count}} 个无响应",
    "noneFailing": "没有故障",
    "latency": "延迟中位数",
    "latencyHint": "从本节点测得的往返时间",
    "role": "本节点角色",
    "noAddress": "不接受对等节点的连接"
  },
  "start": {
    "title": "本节点尚未加入网络",
    "description": "网络成员可以在彼此的机器上运行应用。你可以在此创建网络并邀请其他节点，也可以使用管理节点签发的令牌加入已有网络。"
  },
  "create": {
    "action": "创建网络",
    "description": "本节点将成为管理节点，持有网络 CA 的私钥并签发加入令牌。",
    "done": "已创建网络"
  },
  "join": {
    "action": "加入网络",
    "description": "请在管理节点的“网络”页面或使用 iarnet network token 创建加入令牌。",
    "token": "加入令牌",
    "done": "已加入网络"
  },
  "leave": {
    "action": "退出网络",
    "description": "本节点会保留 ID 和应用，但会断开与其他成员的连接。再次加入需要新的令牌。",
    "force": "即使没有其他管理节点在运行也退出",
    "done": "已退出网络"
  },
  "add": {
    "action": "添加节点",
    "description": "本节点会立即连接该地址，并在每次重启后重新连接。这不会授予信任：只有成员才能运行应用。",
    "address": "地址",
    "hint": "对方节点的对等地址，格式为 host:port。",
    "done": "已添加 {{name}}"
  },
  "map": {
    "title": "拓扑图",
    "label": "网络拓扑图",
    "description": "从本节点看到的链路和延迟。",
    "connected": "已连接",
    "indirect": "未直接连接",
    "idle": "没有应用",
    "truncated": "显示 {{total}} 个节点中的 {{shown}} 个",
    "zoomIn": "放大",
    "zoomOut": "缩小",
    "fit": "适应窗口"
  },
  "node": {
    "list": "节点列表",
    "name": "名称",
    "id": "ID",
    "status": "状态",
    "role": "角色",
    "address": "地址",
    "joinAddress": "加入地址",
    "latency": "延迟",
    "capacity": "容量",
    "apps": "应用",
    "seen": "最后在线",
    "region": "区域",
    "version": "版本",
    "link": "链路",
    "load": "CPU 负载",
    "freeMemory": "可用内存",
    "certificate": "证书到期",
    "network": "网络 ID",
    "details": "详情",
    "workloads": "运行中的应用",
    "guests": "为其他成员运行：{{names}}",
    "resources": "算力资源",
    "noResources": "此节点没有提供算力资源。",
    "unverified": "此节点不是本网络的成员，其信息未经验证，也不会在其上运行应用。使用加入令牌可使其成为成员。"
  },
  "peer": {
    "test": "测试连接",
    "answered": "响应时间 {{latency}}",
    "remove": "移除",
    "removeTitle": "移除 {{name}}？",
    "removeDescription": "本节点将删除该节点的记录及为其添加的地址。这不会吊销成员资格：它恢复后会重新出现。",
    "removed": "已移除 {{name}}",
    "stillListed": "已移除地址。{{name}} 仍在运行，因此会保留在列表中。",
    "revoke": "吊销成员资格",
    "revokeTitle": "吊销 {{name}}？",
    "revokeDescription": "所有成员都会断开与该节点的连接，并从此拒绝其密钥。此操作无法撤销。",
    "revoked": "已吊销 {{name}}"
  },
  "tokens": {
    "title": "加入令牌",
    "create": "创建加入令牌",
    "createDescription": "使用该令牌的节点将成为本网络的成员。",
    "validity": "有效期",
    "ttl": {
      "1h": "1 小时",
      "24h": "24 小时",
      "168h": "7 天"
    },
    "uses": "节点数量",
    "admin": "邀请为管理节点",
    "adminWarning": "管理节点会获得 CA 私钥，因此可以接纳或吊销任何节点。",
    "created": "请立即复制令牌",
    "createdDescription": "令牌只显示一次。对方节点必须能够访问 {{address}}。",
    "paste": "粘贴到对方节点的“网络”页面：",
    "run": "或在对方节点上运行：",
    "empty": "没有加入令牌",
    "emptyDescription": "创建令牌以邀请其他节点。",
    "usage": "已使用 {{used}}/{{uses}}",
    "expires": "{{time}} 到期",
    "status": {
      "active": "有效",
      "used": "已用完",
      "expired": "已过期"
    },
    "revoke": "撤销",
    "revokeLabel": "撤销令牌 {{id}}",
    "revokeDescription": "撤销后无法再用它加入网络。已加入的节点仍是成员。"
  },
  "events": {
    "title": "节点事件",
    "empty": "还没有事件",
    "emptyDescription": "节点的加入、故障和成员变更会显示在这里。",
    "older": "显示更早的事件"
  }
};
