import { Link } from "react-router";
import { Badge, Card, CardHeader, RelativeTime, Table, Td, Th } from "@/components";
import { useT } from "./locales";
import { describeMembers, type ReplicationReport } from "./members";

/** Show where the members of a replicated database run, with their roles and lag. */
export function MembersCard({ report }: { report: ReplicationReport }) {
  const t = useT();
  const checked = (
    <span className="flex items-center gap-2 text-xs text-muted">
      {report.is_stale && <Badge tone="warning">{t("members.stale")}</Badge>}
      {t("members.checked")} <RelativeTime time={report.checked_at} />
    </span>
  );
  return (
    <Card>
      <CardHeader title={t("members.title")} actions={checked} />
      <Table label={t("members.title")}>
        <thead>
          <tr>
            <Th>{t("members.member")}</Th>
            <Th>{t("provider")}</Th>
            <Th>{t("members.role")}</Th>
            <Th>{t("members.state")}</Th>
            <Th>{t("members.lag")}</Th>
          </tr>
        </thead>
        <tbody>
          {describeMembers(report).map(({ name, provider, role, state, tone, lag }) => (
            <tr key={name}>
              <Td className="font-medium">{name}</Td>
              <Td>
                {provider && (
                  <Link to={`/providers?provider=${encodeURIComponent(provider)}`} className="link">
                    {provider}
                  </Link>
                )}
              </Td>
              <Td>{t(`members.roles.${role}`)}</Td>
              <Td>
                <Badge tone={tone}>{t(`members.states.${state}`)}</Badge>
              </Td>
              <Td>{lag}</Td>
            </tr>
          ))}
        </tbody>
      </Table>
    </Card>
  );
}
