"""What a caller without `app.configure` sees of a plan. `test_access_matrix.py` checks that the routes mask it."""

from api.views.configuration_masks import mask_plan
from iarnet.models.component import BuildSpec, EnvVar
from iarnet.models.image import BuildRequest
from iarnet.models.plan import Operation, Plan
from tests.contract.store.builders import TREE, spec

SENSITIVE = "sensitive-override"


def test_masked_plan_has_neither_build_arguments_nor_variables() -> None:
    build_spec = BuildSpec(args={"NPM_TOKEN": SENSITIVE})
    build = BuildRequest(app="shop", component="web", tree=TREE, build=build_spec, image="iarnet/shop:1")
    operations = (
        Operation(id="build.web", kind="build", build=build),
        Operation(id="deploy.web", kind="deploy", spec=spec(env=(EnvVar(name="KEY", value=SENSITIVE),))),
    )

    masked = mask_plan(Plan(app="shop", revision=1, cause="deploy", operations=operations))

    assert [operation.id for operation in masked.operations] == ["build.web", "deploy.web"]
    assert SENSITIVE not in masked.model_dump_json()
