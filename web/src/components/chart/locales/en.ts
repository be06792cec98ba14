export const en = {
  empty: "No data in this range",
  summary: "{{name}}: latest {{latest}}, minimum {{min}}, maximum {{max}}.",
  keys: "Use the arrow keys to read earlier values.",
  range: "Time range",
  ranges: { "15m": "15m", "1h": "1h", "6h": "6h", "24h": "24h", "7d": "7d", "30d": "30d" },
  cpu: "CPU (cores)",
  memory: "Memory",
  network: "Network of applications",
  machine: "Whole machine",
  applications: "Applications",
  received: "Received",
  sent: "Sent",
};
