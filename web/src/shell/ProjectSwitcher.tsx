import { ChevronsUpDown, FolderClosed } from "lucide-react";
import { useEffect } from "react";
import { useLocation, useNavigate } from "react-router";
import { useProjects } from "@/access";
import { selectedProject } from "@/api/caller";
import { Button } from "@/components/Button";
import { DropdownMenu, MenuChoices } from "@/components/DropdownMenu";
import { useStore } from "@/lib/store";
import { useT } from "./locales";

/** The pages that show one thing of one project. A group captures the list to which they belong. */
const DETAIL_PAGES = /^(\/apps)\/.|^(\/tasks|\/gpus\/claims)\/(?!new$|queue$|schedules$|templates$)./;

/** Select the project that lists show and that new things are created in. With only one project, show nothing. */
export function ProjectSwitcher() {
  const t = useT();
  const navigate = useNavigate();
  const { pathname } = useLocation();
  const selected = useStore(selectedProject);
  const query = useProjects();
  const names = query.data?.map(({ name }) => name) ?? [];
  const isObsolete =
    query.isSuccess && !query.isFetching && !!selected && (names.length < 2 || !names.includes(selected));
  useEffect(() => {
    if (isObsolete) selectedProject.set(null);
  }, [isObsolete]);
  if (names.length < 2) return null;

  async function select(name: string) {
    const detail = DETAIL_PAGES.exec(pathname);
    // Such a page would select its own project again.
    if (name && detail) await navigate(detail[1] ?? detail[2] ?? "/", { flushSync: true });
    selectedProject.set(name || null);
  }

  const label = selected ?? t("project.all");
  const trigger = (
    <Button aria-label={t("project.selected", { name: label })} className="justify-start gap-2.5 px-2">
      <FolderClosed className="text-muted" />
      <span className="truncate">{label}</span>
      <ChevronsUpDown className="ml-auto text-muted" />
    </Button>
  );
  return (
    <DropdownMenu align="start" trigger={trigger}>
      <MenuChoices
        value={selected ?? ""}
        onValueChange={select}
        options={[{ value: "", label: t("project.all") }, ...names.map((name) => ({ value: name, label: name }))]}
      />
    </DropdownMenu>
  );
}
