export const en = {
  nav: {
    label: "Main",
    overview: "Overview",
    apps: "Applications",
    import: "Import",
    resources: "Resources",
    network: "Network",
    status: "Status",
  },
};
