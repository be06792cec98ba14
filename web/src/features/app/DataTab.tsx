import { Can } from "@/access";
import { Anchor, Page, RunNotices } from "@/components";
import { BackupsCard } from "@/features/backups/BackupsCard";
import { SchedulesCard } from "@/features/backups/SchedulesCard";
import { BindingsCard } from "@/features/resources/BindingsCard";
import { isResource } from "./lifecycle";
import { useApp } from "./queries";
import { SavedFilesCard } from "./SavedFiles";
import { VolumesCard } from "./VolumesCard";

/** Show where an application keeps its data, and how that is backed up. */
export default function DataTab() {
  const app = useApp();
  const { name, project } = app;
  return (
    <Page>
      <RunNotices topic={`name:${name}`} />
      <Can action="resource.read">{!isResource(app) && <BindingsCard owner={{ side: "app", name, project }} />}</Can>
      <Anchor id="volumes">
        <Can action="volume.read">
          <VolumesCard app={name} />
          <SavedFilesCard app={name} />
        </Can>
      </Anchor>
      <Anchor id="backups">
        <Can action="backup.read">
          <SchedulesCard app={name} />
          <BackupsCard app={name} />
        </Can>
      </Anchor>
    </Page>
  );
}
