export const en = {
  label: "Component graph",
  dependsOn: "Depends on {{names}}",
  disconnect: "Disconnect {{from}} from {{to}}",
  connect: "Drag to a component that {{name}} depends on",
  zoomIn: "Zoom in",
  zoomOut: "Zoom out",
  fit: "Fit to view",
  kind: {
    web: "Web",
    api: "API",
    worker: "Worker",
    database: "Database",
    cache: "Cache",
    queue: "Queue",
    job: "Job",
    static: "Static site",
  },
};
