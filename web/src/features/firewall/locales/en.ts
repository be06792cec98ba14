export const en = {
  title: "Firewall rules",
  description:
    "Without rules, other applications cannot reach this one's internal ports, and nothing else is restricted.",
  empty: "No firewall rules",
  emptyHint:
    "A rule opens a port to another application, restricts clients by address, or denies outbound connections.",
  add: "Add a rule",
  addLabel: "Add",
  save: "Save",
  rule: "Rule",
  state: "State",
  actions: "Actions",
  kind: "Type",
  kinds: {
    "allow-app": "Allow another application",
    "restrict-sources": "Restrict client addresses",
    "deny-egress": "Deny outbound connections",
  },
  hints: {
    "allow-app": "The other application gets an address at which it reaches one port of a component.",
    "restrict-sources":
      "Published ports and domains admit only these clients. The most specific rule for a port applies.",
    "deny-egress":
      "The application can connect only to its own components, and to ports that other applications have opened to it.",
  },
  effects: {
    "allow-app": "{{source}} may reach {{subject}}.",
    "restrict-sources": "Published ports and domains of {{subject}} admit only {{sources}}.",
    "deny-egress": "{{subject}} may not connect to outside addresses or to the host.",
  },
  states: {
    enforced: "Enforced",
    pending: "Pending",
    failed: "Failed",
    inactive: "Inactive",
  },
  source: "Source application",
  choose: "Select an application",
  sources: "Client addresses",
  sourcesHint: "IP addresses or CIDR blocks, one per line.",
  component: "Component",
  allComponents: "All components",
  port: "Port",
  portHint: "The component's own port, not a host port.",
  optional: "Optional",
  edit: "Edit {{id}}",
  remove: "Remove {{id}}",
  removeLabel: "Remove",
  stillApplied: "The rule may stay in force on {{names}} until that responds.",
};
