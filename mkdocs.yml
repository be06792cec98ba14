site_name: IARNet
site_description: A Git URL goes in and a running application comes out.
site_dir: build/site
strict: true
# Pages link to each other by file name, so the site can be read without a server.
use_directory_urls: false
hooks:
  - tools/setup/docs_site.py

theme:
  name: material
  # The default fonts come from a CDN.
  font: false
  features:
    - content.code.copy
    - navigation.footer
    - navigation.tabs
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
    - media: "(prefers-color-scheme: dark)"
      scheme: slate

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # The anchors that Git hosts give to headings.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

# decisions/README.md lists the records.
not_in_nav: |
  /decisions/0*.md

nav:
  - Home:
      - index.md
      - features.md
      - repository/CHANGELOG.md
  - tutorial.md
  - How-to guides:
      - Install:
          - how-to/install-on-a-server.md
          - how-to/install.md
          - how-to/install-on-kubernetes.md
          - how-to/start-at-boot.md
          - how-to/run-behind-a-proxy.md
          - how-to/existing-temporal.md
          - how-to/beyond-one-machine.md
      - Deploy:
          - how-to/deploy-your-own.md
          - how-to/deploy-without-git.md
          - how-to/declare-an-application.md
          - how-to/private-repositories.md
          - how-to/environment-variables.md
          - how-to/configure-a-build.md
          - how-to/use-the-console.md
          - how-to/edit-code.md
          - how-to/retry-rollback-replay.md
          - how-to/roll-out-a-revision.md
          - how-to/deploy-on-push.md
          - how-to/use-environments-and-previews.md
          - how-to/update-images.md
          - how-to/autoscale.md
          - how-to/troubleshooting.md
      - Route traffic:
          - how-to/route-traffic.md
          - how-to/domains.md
          - how-to/certificates.md
          - how-to/forward-a-port.md
          - how-to/register-a-service.md
          - how-to/configure-the-firewall.md
      - Run tasks:
          - how-to/run-tasks.md
          - how-to/schedule-jobs.md
          - how-to/run-virtual-machines.md
          - how-to/share-gpus.md
          - how-to/claim-gpus.md
          - how-to/reserve-capacity.md
          - how-to/add-cloud-machines.md
      - Store data:
          - how-to/create-a-database.md
          - how-to/replicate-a-database.md
          - how-to/register-an-existing-database.md
          - how-to/bind-a-resource.md
          - how-to/serve-models.md
          - how-to/manage-volumes.md
          - how-to/move-a-component.md
          - how-to/back-up-and-restore.md
      - Add machines:
          - how-to/remote-docker.md
          - how-to/deploy-to-kubernetes.md
          - how-to/use-a-registry.md
          - how-to/run-on-three-machines.md
          - how-to/create-a-network.md
          - how-to/rotate-the-network-ca.md
          - how-to/discover-peers.md
          - how-to/share-your-machine.md
          - how-to/form-a-group.md
          - how-to/place-components.md
          - how-to/explain-placement.md
      - Observe:
          - how-to/read-logs.md
          - how-to/monitor-usage.md
          - how-to/monitor-traffic.md
          - how-to/monitor-the-host.md
          - how-to/monitor-the-network.md
          - how-to/monitor-with-prometheus.md
          - how-to/set-up-alerts.md
          - how-to/report-availability.md
          - how-to/trace-requests.md
          - how-to/trace-a-deployment.md
      - Maintain:
          - how-to/recover-an-application.md
          - how-to/back-up-a-node.md
          - how-to/upgrade.md
          - how-to/drain-a-provider.md
          - how-to/high-availability.md
          - how-to/adopt-an-application.md
          - how-to/free-disk-space.md
      - Work in a team:
          - how-to/share-a-node-with-a-team.md
          - how-to/manage-users.md
          - how-to/set-up-single-sign-on.md
          - how-to/sign-in-from-the-cli.md
          - how-to/set-quotas.md
          - how-to/track-costs.md
          - how-to/audit-a-node.md
      - Integrate and extend:
          - how-to/use-an-sdk.md
          - how-to/query-with-graphql.md
          - how-to/connect-an-assistant.md
          - how-to/start-from-temporal.md
          - how-to/analysis-as-a-service.md
          - how-to/add-a-resource-type.md
          - how-to/write-a-resource-plugin.md
          - adding-a-provider.md
          - adding-a-detector.md
  - Reference:
      - glossary.md
      - cli.md
      - configuration.md
      - iarnet-yaml.md
      - compose.md
      - tasks.md
      - features-by-provider.md
      - kubernetes.md
      - resource-types.md
      - scheduling.md
      - access-control.md
      - costs.md
      - live-updates.md
      - api-versioning.md
      - requirements.md
  - Explanation:
      - Architecture:
          - architecture.md
          - architecture/apps.md
          - architecture/federation.md
          - architecture/inference.md
          - architecture/data.md
          - architecture/monitoring.md
          - architecture/tasks.md
          - architecture/traffic.md
          - architecture/providers.md
          - architecture/access.md
          - architecture/analysis.md
          - architecture/network.md
          - architecture/scheduling.md
          - architecture/planning.md
          - architecture/node.md
          - architecture/extending.md
      - repository/SECURITY.md
      - security.md
      - gossip.md
      - member-calls.md
      - peer-providers.md
      - tunnels.md
      - decisions/README.md
      - repository/CONTRIBUTING.md
      - repository/AGENTS.md
      - Measurements:
          - benchmarks.md
          - reports/first-try.md
          - reports/soak.md
          - "Chaos: node and Temporal": reports/chaos.md
          - "Chaos: separate servers": reports/chaos-servers.md
          - "Chaos: Docker engine": reports/chaos-dockerd.md
          - "Chaos: network": reports/chaos-network.md
          - "Chaos: full disk": reports/chaos-disk.md
          - "Chaos: clock": reports/chaos-clock.md
          - "Chaos: Docker, Kubernetes and a peer": reports/chaos-providers.md
