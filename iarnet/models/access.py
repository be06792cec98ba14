"""Principals, actions, roles, resources and actors: the vocabulary of authorization."""

from collections.abc import Collection, Iterable
from functools import cache
from typing import Annotated, Literal, NamedTuple, Self, get_args

from pydantic import Field, StringConstraints, model_validator

from iarnet.models.base import Value
from iarnet.models.project import ProjectFilter, ProjectName

TEMPORAL_KEY_PREFIX = "iarnet_temporal_"

Action = Literal[
    "account.manage",
    "account.read",
    "alert.manage",
    "alert.read",
    "alert.silence",
    "analysis.run",
    "app.add_capabilities",
    "app.adopt",
    "app.configure",
    "app.create",
    "app.delete",
    "app.deploy",
    "app.discard",
    "app.exec",
    "app.move",
    "app.operate",
    "app.read",
    "audit.read",
    "audit.verify",
    "backup.create",
    "backup.manage",
    "backup.manage_targets",
    "backup.read",
    "backup.restore",
    "binding.manage",
    "binding.read",
    "code.read",
    "code.write",
    "cost.read",
    "credential.manage",
    "docs.read",
    "firewall.read",
    "firewall.write",
    "group.manage",
    "group.read",
    "lease.manage",
    "lease.read",
    "logs.read",
    "model.call",
    "model.manage",
    "network.invite",
    "network.manage",
    "network.read",
    "node.add_wildcard_domains",
    "node.attach_resources",
    "node.back_up",
    "node.impersonate",
    "node.manage_secrets",
    "node.notify_private",
    "node.prune",
    "node.read",
    "node.read_files",
    "node.read_logs",
    "node.store_backups",
    "peer.manage",
    "peer.read",
    "placement.simulate",
    "project.configure",
    "project.manage",
    "project.read",
    "provider.manage",
    "provider.read",
    "quota.manage",
    "quota.read",
    "registry.manage",
    "registry.read",
    "resource.bind",
    "resource.configure",
    "resource.create",
    "resource.delete",
    "resource.read",
    "resource.rotate",
    "role.read",
    "run.read",
    "run.replay",
    "secret.list",
    "secret.write",
    "service.call",
    "service.expose",
    "service.read",
    "service.register",
    "service.register_private",
    "service.renew",
    "service_config.read",
    "service_config.write",
    "signing_key.rotate",
    "task.exec",
    "task.manage",
    "task.read",
    "task.run",
    "task.run_process",
    "temporal.access",
    "traffic.read",
    "traffic.write",
    "user.manage",
    "user.read",
    "volume.delete",
    "volume.read",
]
"""The action of a request. `app.deploy` changes the code that runs; `app.operate` stops, starts or scales it.

`app.discard` deletes only an application that has never been deployed, and none of its volumes.

`code.read` shows source code, which `app.read` does not. `code.write` saves edits; running them needs `app.deploy`.

`task.exec` runs commands in the caller's own claims and tasks. Those of others also need `app.exec`.

`task.run_process` is needed in addition to `task.run` for a task that runs directly on a host. It is meant for
administrators.

`model.call` sends requests to the network's AI models, whose tokens are metered to the project. `model.manage` adds
model servers, and is needed in addition to every action on one that does not only read. Model names are node-wide, so
a server gets the prompts of every project that requests its name.

`network.invite` creates join tokens, and an admin token hands out the key of the network's CA.

`node.attach_resources` registers resources on the node's machine or in a private network, and runs plugins.

`backup.create` also verifies backups. `backup.manage` deletes them and sets schedules. `backup.manage_targets`
decides where a project's data is copied to, and reveals the keys. `node.store_backups` lets a target be a directory
of the node, or have a private address.

`node.add_wildcard_domains` adds a domain such as `*.example.org`, whose hosts no other project can then use.

`node.back_up` schedules the node's own backup and reveals its key. That backup has every secret and the node's token.

`node.impersonate` registers a provider that acts as the node itself, with the service account of its pod.

`credential.manage` replaces and deletes Git credentials. `secret.write` only adds new ones.

`node.manage_secrets` extends a request's secret names to the node's own secrets and those of every application.

`alert.manage` sets rules and receivers. `node.notify_private` lets a receiver have a private or loopback address.

`node.read_files` allows a Git URL to name any repository on the node's machine, if `git.allow_file` is set.

`node.read_logs` shows the node's own log, which mentions every application and task. It is meant for administrators.

`account.read` and `account.manage` concern the caller's own password and API tokens. A user has them without a role.

`resource.bind` gives an application a resource's credentials, and a task a named volume. `binding.*` concerns
role bindings.

`user.manage` resets any password, so it includes every action that any user may perform.

`temporal.access` starts any workflow and reads every history, so it includes every action that a workflow performs.
"""

Role = Literal["viewer", "deployer", "operator", "administrator"]
"""A fixed set of actions. Each role includes those before it."""

ROLES: tuple[Role, ...] = get_args(Role)

ExtraPermission = Literal["app.add_capabilities", "app.exec", "peer.manage", "provider.manage", "task.run_process"]
"""An action that a binding can add to its role."""


class ActionRule(NamedTuple):
    """The scope of an action, and the roles that may perform it.

    Attributes:
        scope: A binding in one project grants only actions of the scope `project`.
        role: The lowest role that has the action. With `member`, everyone with any binding has it on the whole node.
            With None, only an administrator of all projects has it, unless a binding adds it.
    """

    scope: Literal["project", "node"]
    role: Role | Literal["member"] | None


ACTION_RULES: dict[Action, ActionRule] = {
    "account.manage": ActionRule("node", "member"),
    "account.read": ActionRule("node", "member"),
    "alert.manage": ActionRule("project", "operator"),
    "alert.read": ActionRule("project", "viewer"),
    "alert.silence": ActionRule("project", "deployer"),
    "analysis.run": ActionRule("project", "deployer"),
    "app.add_capabilities": ActionRule("project", None),
    "app.adopt": ActionRule("node", "administrator"),
    "app.configure": ActionRule("project", "deployer"),
    "app.create": ActionRule("project", "deployer"),
    "app.delete": ActionRule("project", "operator"),
    "app.deploy": ActionRule("project", "deployer"),
    "app.discard": ActionRule("project", "deployer"),
    "app.exec": ActionRule("project", "administrator"),
    "app.move": ActionRule("project", "operator"),
    "app.operate": ActionRule("project", "deployer"),
    "app.read": ActionRule("project", "viewer"),
    "audit.read": ActionRule("project", "administrator"),
    "audit.verify": ActionRule("node", "administrator"),
    "backup.create": ActionRule("project", "deployer"),
    "backup.manage": ActionRule("project", "operator"),
    "backup.manage_targets": ActionRule("project", "administrator"),
    "backup.read": ActionRule("project", "deployer"),
    "backup.restore": ActionRule("project", "operator"),
    "binding.manage": ActionRule("project", "administrator"),
    "binding.read": ActionRule("project", "administrator"),
    "code.read": ActionRule("project", "deployer"),
    "code.write": ActionRule("project", "deployer"),
    "cost.read": ActionRule("project", "viewer"),
    "credential.manage": ActionRule("project", "operator"),
    "docs.read": ActionRule("node", "member"),
    "firewall.read": ActionRule("project", "viewer"),
    "firewall.write": ActionRule("project", "operator"),
    "group.manage": ActionRule("node", "administrator"),
    "group.read": ActionRule("node", "viewer"),
    "lease.manage": ActionRule("node", "operator"),
    "lease.read": ActionRule("node", "viewer"),
    "logs.read": ActionRule("project", "viewer"),
    "model.call": ActionRule("project", "deployer"),
    "model.manage": ActionRule("node", "operator"),
    "network.invite": ActionRule("node", "administrator"),
    "network.manage": ActionRule("node", "administrator"),
    "network.read": ActionRule("node", "viewer"),
    "node.add_wildcard_domains": ActionRule("node", "administrator"),
    "node.attach_resources": ActionRule("node", "administrator"),
    "node.back_up": ActionRule("node", "administrator"),
    "node.impersonate": ActionRule("node", "administrator"),
    "node.manage_secrets": ActionRule("node", "administrator"),
    "node.notify_private": ActionRule("node", "administrator"),
    "node.prune": ActionRule("node", "administrator"),
    "node.read_files": ActionRule("node", "administrator"),
    "node.read": ActionRule("node", "member"),
    "node.read_logs": ActionRule("node", "administrator"),
    "node.store_backups": ActionRule("node", "administrator"),
    "peer.manage": ActionRule("node", "administrator"),
    "peer.read": ActionRule("node", "viewer"),
    "placement.simulate": ActionRule("project", "deployer"),
    "project.configure": ActionRule("project", "administrator"),
    "project.manage": ActionRule("node", "administrator"),
    "project.read": ActionRule("project", "viewer"),
    "provider.manage": ActionRule("node", "administrator"),
    "provider.read": ActionRule("node", "member"),
    "quota.manage": ActionRule("node", "administrator"),
    "quota.read": ActionRule("project", "viewer"),
    "registry.manage": ActionRule("project", "operator"),
    "registry.read": ActionRule("project", "deployer"),
    "resource.bind": ActionRule("project", "deployer"),
    "resource.configure": ActionRule("project", "deployer"),
    "resource.create": ActionRule("project", "deployer"),
    "resource.delete": ActionRule("project", "operator"),
    "resource.read": ActionRule("project", "viewer"),
    "resource.rotate": ActionRule("project", "operator"),
    "role.read": ActionRule("node", "member"),
    "run.read": ActionRule("project", "viewer"),
    "run.replay": ActionRule("project", "operator"),
    "secret.list": ActionRule("project", "deployer"),
    "secret.write": ActionRule("project", "deployer"),
    "service.call": ActionRule("project", "deployer"),
    "service.expose": ActionRule("project", "operator"),
    "service.read": ActionRule("project", "viewer"),
    "service.register": ActionRule("project", "deployer"),
    "service.register_private": ActionRule("node", "administrator"),
    "service.renew": ActionRule("project", "deployer"),
    "service_config.read": ActionRule("project", "deployer"),
    "service_config.write": ActionRule("project", "deployer"),
    "signing_key.rotate": ActionRule("node", "administrator"),
    "task.exec": ActionRule("project", "deployer"),
    "task.manage": ActionRule("project", "deployer"),
    "task.read": ActionRule("project", "viewer"),
    "task.run": ActionRule("project", "deployer"),
    "task.run_process": ActionRule("project", None),
    "temporal.access": ActionRule("node", "administrator"),
    "traffic.read": ActionRule("project", "viewer"),
    "traffic.write": ActionRule("project", "operator"),
    "user.manage": ActionRule("node", "administrator"),
    "user.read": ActionRule("node", "administrator"),
    "volume.delete": ActionRule("project", "operator"),
    "volume.read": ActionRule("project", "viewer"),
}
"""The role table. Every `Action` needs a row."""

PROJECT_ACTIONS = frozenset(action for action, rule in ACTION_RULES.items() if rule.scope == "project")
MEMBER_ACTIONS = frozenset(action for action, rule in ACTION_RULES.items() if rule.role == "member")

ResourceKind = Literal[
    "alert",
    "app",
    "backup",
    "backup_target",
    "binding",
    "deployment",
    "domain",
    "endpoint",
    "group",
    "lease",
    "model",
    "node",
    "peer",
    "project",
    "provider",
    "registry",
    "resource",
    "route",
    "run",
    "secret",
    "service",
    "task",
    "token",
    "user",
]


OWNED_KINDS: frozenset[ResourceKind] = frozenset(
    {"app", "backup", "deployment", "domain", "endpoint", "project", "resource", "route", "task"}
)
"""The kinds whose names are unique across projects, so that the store can tell the project from the name."""

SubjectKind = Literal["user", "group"]
SUBJECT_PATTERN = r"^[^\x00-\x1f\x7f]{1,255}$"
SubjectName = Annotated[str, StringConstraints(pattern=SUBJECT_PATTERN), Field(examples=["alice"])]


class Resource(Value):
    """The object of an action. An empty name stands for all resources of the kind.

    Without a `project`, the action is needed in all projects.
    """

    kind: ResourceKind
    name: str = ""
    project: str | None = None


class Principal(Value):
    """The caller of a request.

    Attributes:
        actions: What it may do on the whole node and in every project.
        projects: What it may do in addition, by project.
        models: The only models that it may call. None for all.
    """

    name: str
    actions: frozenset[Action] = frozenset()
    projects: dict[str, frozenset[Action]] = Field(default_factory=dict)
    models: frozenset[str] | None = None

    def may_call_model(self, name: str) -> bool:
        """Return whether it is not limited to other models. A call also needs `model.call` in its project."""
        return self.models is None or name in self.models

    def is_allowed(self, action: Action, project: str | None = None) -> bool:
        """Return whether it may perform an action in a project, or without one on the whole node."""
        if action in self.actions:
            return True
        return action in PROJECT_ACTIONS and action in self.projects.get(project or "", ())

    def list_projects(self, *actions: Action) -> ProjectFilter:
        """Return the projects in which it may perform all of the actions, or None if it may in every project."""
        if self.actions.issuperset(actions):
            return None
        return frozenset(name for name in self.projects if all(self.is_allowed(each, name) for each in actions))

    @property
    def can_see_all_projects(self) -> bool:
        """Whether it may perform some action in every project."""
        return not self.actions.isdisjoint(PROJECT_ACTIONS)

    def can_see(self, project: str) -> bool:
        """Return whether it may know that a project, and what is in it, exists."""
        return project in self.projects or self.can_see_all_projects

    def restrict(self, actions: Collection[Action] | None = None, projects: ProjectFilter = None) -> Self:
        """Return a copy with at most these actions, in at most these projects. None restricts nothing.

        Restricted to projects, it keeps only those node-scoped actions that every member has.
        """
        kept = frozenset(ACTION_RULES if actions is None else actions)
        everywhere, granted = self.actions, self.projects
        if projects is not None:
            granted = {name: (everywhere & PROJECT_ACTIONS).union(granted.get(name, ())) for name in projects}
            everywhere &= MEMBER_ACTIONS
        granted = {name: held & kept for name, held in granted.items() if held & kept}
        return self.model_copy(update={"actions": everywhere & kept, "projects": granted})


class RoleBinding(Value):
    """The role of a user, or of a group of the identity provider, in one project or in all.

    Attributes:
        project: Null for all projects, and for the node.
        permissions: Actions that the subject has in addition to those of the role.
    """

    subject_kind: SubjectKind = "user"
    subject: SubjectName
    role: Role
    project: ProjectName | None
    permissions: tuple[ExtraPermission, ...] = ()

    @model_validator(mode="after")
    def _check_scopes(self) -> Self:
        if self.project and (unscoped := [each for each in self.permissions if each not in PROJECT_ACTIONS]):
            raise ValueError(f"{unscoped[0]} applies to the whole node, so it needs a grant in all projects")
        return self

    @property
    def actions(self) -> frozenset[Action]:
        """The actions that it grants in its project, or without one on the whole node."""
        return list_role_actions(self.role, in_all_projects=self.project is None).union(self.permissions)


@cache
def list_role_actions(role: Role, *, in_all_projects: bool) -> frozenset[Action]:
    """Return the actions of a role that is bound in one project or in all, without `MEMBER_ACTIONS`."""
    included: set[str | None] = {*ROLES[: ROLES.index(role) + 1]}
    if in_all_projects and role == "administrator":
        included.add(None)
    actions = frozenset(action for action, rule in ACTION_RULES.items() if rule.role in included)
    return actions if in_all_projects else actions & PROJECT_ACTIONS


def build_principal(name: str, bindings: Iterable[RoleBinding]) -> Principal:
    """Return a principal with all that its bindings grant. Without a binding, it may do nothing."""
    actions: frozenset[Action] = frozenset()
    projects: dict[str, frozenset[Action]] = {}
    for binding in bindings:
        actions |= MEMBER_ACTIONS if binding.project else MEMBER_ACTIONS | binding.actions
        if binding.project:
            projects[binding.project] = binding.actions.union(projects.get(binding.project, ()))
    # This runs for every request, and validation would check each action of each project again.
    return Principal.model_construct(name=name, actions=actions, projects=projects)


LOCAL_ADMINISTRATOR = Principal(name="local-admin", actions=frozenset(get_args(Action)))
"""Whoever presents the token in the data directory."""

ANONYMOUS = Principal(name="anonymous")
"""The caller of a public route or RPC."""

SYSTEM_ACTOR = "system"
"""The actor of whatever a node does by itself, such as healing, failover and recovery."""

TEMPORAL_ACTOR = "temporal-client"
"""The actor of a workflow or update that was sent directly to Temporal, for example with the Temporal CLI."""

UNKNOWN_ACTOR = "unknown"
"""The actor of a record whose author is not known, such as a backup that was found in a target."""

ACTOR_MEMO_KEY = "actor"
"""The memo field in which a node names the actor of a run. Inputs have none, so a copied input can't carry one."""
