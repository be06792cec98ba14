"""Routes that list AI models, and add model servers."""

from fastapi import APIRouter

from api.deps import InferenceDep
from api.errors import error_responses
from api.permissions import require
from iarnet.models.inference import ModelReplica

router = APIRouter(prefix="/api/v1/models", tags=["models"])

_READ = [require("node.read", "node")]


@router.get("", operation_id="listModels", summary="List models", responses=error_responses(), dependencies=_READ)
async def list_models(inference: InferenceDep) -> list[ModelReplica]:
    """Return the replicas of this node."""
    return list(inference.replicas.list_replicas())
